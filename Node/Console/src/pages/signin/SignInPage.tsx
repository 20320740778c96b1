import { Button, PasswordInput, Stack, Text } from '@mantine/core'
import { useState, type FormEvent } from 'react'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { useSession } from '../../state/session'

/** Shown if the cluster requires a token. */
export function SignInPage() {
  const session = useSession()
  const [token, setToken] = useState('')
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (token.trim() !== '') {
      session.signIn(token.trim())
    }
  }
  return (
    <Page title="Sign in" description="This cluster requires a token.">
      <Panel className="narrow">
        <form onSubmit={submit}>
          <Stack gap="sm">
            {session.hasToken && (
              <Text size="sm" c="red" role="alert">
                Token rejected. It is invalid, expired or revoked.
              </Text>
            )}
            <PasswordInput
              label="Token"
              description="Starts with distdb_. Stored for this tab only."
              value={token}
              onChange={event => setToken(event.currentTarget.value)}
              autoFocus
              autoComplete="off"
            />
            <Button type="submit" disabled={token.trim() === ''}>
              Sign in
            </Button>
            <Text size="xs" c="dimmed">
              Admins create tokens on the Tokens page, or with <code>distdb token create</code>.
            </Text>
          </Stack>
        </form>
      </Panel>
    </Page>
  )
}
