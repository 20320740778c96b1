import { Button, Group, Progress, Stack, Text } from '@mantine/core'
import { useEffect, useRef, useState, type FormEvent, type ReactNode } from 'react'
import { FileError } from '../api/errors'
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

/** Receives the bytes of the file that are done, or null if that is unknown. `stage` replaces the `progressTitle`. */
export type OnProgress = (bytes: number | null, stage?: string) => void

interface ImportFrameProps extends Pick<ImportFormProps, 'file' | 'onBusy' | 'onCancel'> {
  action: string
  isDangerous?: boolean
  isReady: boolean
  /** What is happening, such as `Importing`. */
  progressTitle: string
  run: (onProgress: OnProgress, signal: AbortSignal) => Promise<void>
  children: ReactNode
}

const progressMs = 200

/** The buttons, progress and errors of an import. */
export function ImportFrame({ file, onBusy, onCancel, action, isDangerous, isReady, progressTitle, run, children }: ImportFrameProps) {
  const { isBusy, error, run: start } = useAction()
  const [{ bytes, stage }, setProgress] = useState<{ bytes: number | null; stage: string }>({ bytes: 0, stage: progressTitle })
  const abort = useRef<AbortController | null>(null)
  useEffect(() => () => abort.current?.abort(), [])
  const submit = async (event: FormEvent) => {
    event.preventDefault()
    if (!isReady || isBusy) {
      return
    }

    const controller = new AbortController()
    abort.current = controller
    setProgress({ bytes: 0, stage: progressTitle })
    onBusy(true)
    let shownAt = 0
    await start(async () => {
      try {
        await run((done, title = progressTitle) => {
          if (performance.now() - shownAt > progressMs) {
            shownAt = performance.now()
            setProgress({ bytes: done, stage: title })
          }
        }, controller.signal)
      } catch (e) {
        const advice = 'Nothing is imported, unless the node was already committing the rows. Check that before you import another file.'
        throw controller.signal.aborted && e instanceof DOMException ? new FileError('Cancelled', advice) : e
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
              {bytes === null ? stage : `${stage}: ${formatBytes(bytes)} of ${formatBytes(file.size)}`}
            </Text>
            <Progress value={bytes === null ? 100 : (100 * bytes) / Math.max(1, file.size)} animated aria-label="Import progress" />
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
