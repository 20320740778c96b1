import { Button, PasswordInput, Stack, Text } from '@mantine/core'
import { useState, type FormEvent } from 'react'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { useSession } from '../../state/session'

/** Shown if the cluster requires a token. */
export function SignInPage() {
  const session = useSession()
  const [typed, setTyped] = useState('')
  // Chat programs and editors add quotes and invisible characters. Browsers refuse to send most of those in a header.
  const token = typed.replace(/^[\s\p{Quotation_Mark}\p{Cf}`]+|[\s\p{Quotation_Mark}\p{Cf}`]+$/gu, '')
  const isValid = /^[!-~]+$/.test(token)
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (isValid) {
      session.signIn(token)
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
              error={token !== '' && !isValid && 'This contains a character that no token has. Copy the token again.'}
              value={typed}
              onChange={event => setTyped(event.currentTarget.value)}
              autoFocus
              autoComplete="off"
            />
            <Button type="submit" disabled={!isValid}>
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
