import { Alert, Group, Text } from '@mantine/core'
import { CodeBlock } from '../components/CodeBlock'
import { CopyButton } from '../components/CopyButton'
import { KeyIcon } from '../icons'
import { useLeaveWarning } from '../state/reload'
import { useSession } from '../state/session'

/** Shows each new token on every page until the user closes its notice. */
export function NewTokenNotice() {
  const { newTokens, hideNewToken } = useSession()
  useLeaveWarning(newTokens.length > 0)
  return newTokens.map(newToken => (
    <Alert
      key={newToken.token}
      color={newToken.warnings.length > 0 ? 'orange' : 'green'}
      mb="md"
      icon={<KeyIcon />}
      title={`Token "${newToken.name}" created`}
      withCloseButton
      closeButtonLabel="Dismiss"
      onClose={() => hideNewToken(newToken)}
    >
      <Text size="sm">Copy it now. It will not be shown again.</Text>
      {newToken.warnings.map(warning => (
        <Text key={warning} size="sm" fw={700}>
          {warning}
        </Text>
      ))}
      <Group gap="xs">
        <CodeBlock text={newToken.token} label="Token value" />
        <CopyButton text={newToken.token} />
      </Group>
    </Alert>
  ))
}
