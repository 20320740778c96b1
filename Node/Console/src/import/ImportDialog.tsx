import { Center, Loader, Modal } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useEffect, useState } from 'react'
import { formatBytes } from '../format'
import { useMasterOrigin } from '../state/cluster'
import { useLeaveWarning } from '../state/reload'
import { useDatabases } from '../state/request'
import { follow } from '../state/route'
import { reloadSchema } from '../state/schema'
import { BackupForm, EncryptedNotice } from './BackupForm'
import { CsvForm } from './CsvForm'
import { DatabaseForm } from './DatabaseForm'
import type { ImportFormProps } from './ImportForm'
import { kindOf, type FileKind } from './kind'

const titles: Record<FileKind, string> = {
  sqlite: 'Import SQLite database',
  sql: 'Import SQL file',
  csv: 'Import CSV file',
  backup: 'Restore backup',
  encrypted: 'Restore backup',
}

/** Imports a file: a SQLite or SQL file as a database, and a CSV file into a table. */
export default function ImportDialog({ file, onClose }: { file: File; onClose: () => void }) {
  const [kind, setKind] = useState<FileKind | null>(null)
  const [isBusy, setBusy] = useState(false)
  const master = useMasterOrigin()
  const { data } = useDatabases()
  useEffect(() => {
    void kindOf(file).then(setKind)
  }, [file])
  useLeaveWarning(isBusy)
  const form: ImportFormProps = {
    file,
    master: master ?? '',
    databases: data?.databases ?? [],
    onBusy: setBusy,
    onCancel: onClose,
    onDone: (message: string, href: string) => {
      reloadSchema()
      notifications.show({ color: 'green', message })
      onClose()
      follow(href)
    },
  }
  return (
    <Modal
      opened
      onClose={onClose}
      size={kind === 'csv' ? 'xl' : 'md'}
      title={`${kind ? titles[kind] : 'Import'}: ${file.name} (${formatBytes(file.size)})`}
      closeOnClickOutside={false}
      closeOnEscape={!isBusy}
      withCloseButton={!isBusy}
      closeButtonProps={{ 'aria-label': 'Close' }}
    >
      {kind === null || data === null || master === null ? (
        <Center h={120}>
          <Loader size="sm" aria-label="Loading" />
        </Center>
      ) : kind === 'encrypted' ? (
        <EncryptedNotice />
      ) : kind === 'backup' ? (
        <BackupForm {...form} />
      ) : kind === 'csv' ? (
        <CsvForm {...form} />
      ) : (
        <DatabaseForm {...form} kind={kind} />
      )}
    </Modal>
  )
}
