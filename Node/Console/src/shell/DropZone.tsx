import { lazy, Suspense, useEffect, useState } from 'react'
import { ErrorBoundary } from '../components/ErrorBoundary'
import { UploadIcon } from '../icons'
import { importFile, useImportedFile } from '../state/imports'
import { useSession } from '../state/session'

const ImportDialog = lazy(() => import('../import/ImportDialog'))

/** Imports a file that is dropped anywhere on the page. */
export function DropZone() {
  const mayImport = useSession().can('schema')
  const file = useImportedFile()
  const [isOver, setOver] = useState(false)
  const isActive = mayImport && file === null
  useEffect(() => {
    // Also prevents the browser from leaving the page to show the file.
    const onDragOver = (event: DragEvent) => {
      if (event.dataTransfer?.types.includes('Files')) {
        event.preventDefault()
        event.dataTransfer.dropEffect = isActive ? 'copy' : 'none'
        setOver(isActive)
      }
    }
    const onDragLeave = (event: DragEvent) => event.relatedTarget === null && setOver(false)
    const onDrop = (event: DragEvent) => {
      const dropped = event.dataTransfer?.files[0]
      if (dropped) {
        event.preventDefault()
        setOver(false)
        if (isActive) {
          importFile(dropped)
        }
      }
    }
    window.addEventListener('dragover', onDragOver)
    window.addEventListener('dragleave', onDragLeave)
    window.addEventListener('drop', onDrop)
    return () => {
      window.removeEventListener('dragover', onDragOver)
      window.removeEventListener('dragleave', onDragLeave)
      window.removeEventListener('drop', onDrop)
    }
  }, [isActive])
  return (
    <>
      {isOver && (
        <div className="drop-zone">
          <UploadIcon size={32} />
          Drop a CSV, SQL or SQLite file to import it
        </div>
      )}
      {file && (
        <ErrorBoundary key={`${file.name} ${file.lastModified}`}>
          <Suspense>
            <ImportDialog file={file} onClose={() => importFile(null)} />
          </Suspense>
        </ErrorBoundary>
      )}
    </>
  )
}
