import { Button, Group, Progress, Stack, Text } from '@mantine/core'
import { useEffect, useRef, useState, type FormEvent, type ReactNode } from 'react'
import type { Database } from '../api/types'
import { ErrorAlert } from '../components/ErrorAlert'
import { formatBytes } from '../format'
import { useAction } from '../state/action'

/** The properties of the forms for each kind of file. */
export interface ImportFormProps {
  file: File
  /** The origin of the master. */
  master: string
  databases: readonly Database[]
  /** Called when the import starts and ends. */
  onBusy: (isBusy: boolean) => void
  onCancel: () => void
  /** Shows a message and opens the imported data. */
  onDone: (message: string, href: string) => void
}

interface ImportFrameProps extends Pick<ImportFormProps, 'file' | 'onBusy' | 'onCancel'> {
  action: string
  isDangerous?: boolean
  isReady: boolean
  /** What is happening, such as `Importing`. */
  progressTitle: string
  run: (onProgress: (bytes: number) => void, signal: AbortSignal) => Promise<void>
  children: ReactNode
}

const progressMs = 200

/** The buttons, progress and errors of an import. */
export function ImportFrame({ file, onBusy, onCancel, action, isDangerous, isReady, progressTitle, run, children }: ImportFrameProps) {
  const { isBusy, error, run: start } = useAction()
  const [bytes, setBytes] = useState(0)
  const abort = useRef<AbortController | null>(null)
  useEffect(() => () => abort.current?.abort(), [])
  const submit = async (event: FormEvent) => {
    event.preventDefault()
    if (!isReady || isBusy) {
      return
    }

    const controller = new AbortController()
    abort.current = controller
    setBytes(0)
    onBusy(true)
    let shownAt = 0
    await start(async () => {
      try {
        await run(sent => {
          if (performance.now() - shownAt > progressMs) {
            shownAt = performance.now()
            setBytes(sent)
          }
        }, controller.signal)
      } catch (e) {
        if (!controller.signal.aborted) {
          throw e
        }
      }
    })
    onBusy(false)
  }
  return (
    <form onSubmit={event => void submit(event)}>
      <Stack gap="md">
        {children}
        {isBusy && (
          <div>
            <Text size="sm" className="tabular" mb={4} role="status" aria-live="off">
              {progressTitle}: {formatBytes(bytes)} of {formatBytes(file.size)}
            </Text>
            <Progress value={file.size === 0 ? 0 : (100 * bytes) / file.size} animated aria-label="Import progress" />
          </div>
        )}
        <ErrorAlert error={error} />
        <Group justify="flex-end" gap="xs">
          <Button variant="default" onClick={() => (isBusy ? abort.current?.abort() : onCancel())}>
            Cancel
          </Button>
          <Button type="submit" disabled={!isReady} loading={isBusy} {...(isDangerous && { color: 'red' })}>
            {action}
          </Button>
        </Group>
      </Stack>
    </form>
  )
}
