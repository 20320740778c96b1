import { Button, Text } from '@mantine/core'
import { lazy, Suspense, useEffect, useState } from 'react'
import { SearchIcon } from '../icons'

const CommandPalette = lazy(() => import('./CommandPalette'))
const ShortcutsDialog = lazy(() => import('./ShortcutsDialog'))

/** Opens the command palette with Ctrl+K, and the list of keyboard shortcuts with a question mark. */
export function Palette() {
  const [opened, setOpened] = useState<'commands' | 'shortcuts' | null>(null)
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if ((event.ctrlKey || event.metaKey) && !event.shiftKey && !event.altKey && event.key.toLowerCase() === 'k') {
        event.preventDefault()
        event.stopPropagation()
        setOpened('commands')
      } else if (event.key === '?' && !isTyping(event.target)) {
        setOpened('shortcuts')
      }
    }
    // Before the SQL editor, which has its own shortcuts.
    window.addEventListener('keydown', onKeyDown, true)
    return () => window.removeEventListener('keydown', onKeyDown, true)
  }, [])
  return (
    <>
      <Button
        variant="default"
        size="xs"
        aria-label="Search Ctrl+K"
        aria-keyshortcuts="Control+K"
        onClick={() => setOpened('commands')}
        px={8}
      >
        <SearchIcon size={15} />
        <Text span inherit c="dimmed" visibleFrom="sm" ml={8}>
          Search <kbd>Ctrl+K</kbd>
        </Text>
      </Button>
      <Suspense>
        {opened === 'commands' && <CommandPalette onClose={() => setOpened(null)} onShortcuts={() => setOpened('shortcuts')} />}
        {opened === 'shortcuts' && <ShortcutsDialog onClose={() => setOpened(null)} />}
      </Suspense>
    </>
  )
}

function isTyping(target: EventTarget | null): boolean {
  return target instanceof HTMLElement && (target.isContentEditable || /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName))
}
