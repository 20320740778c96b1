import { Badge, Button, Group, Select, Stack, Table, TagsInput, Text, TextInput } from '@mantine/core'
import { useState, type FormEvent } from 'react'
import { ApiError } from '../../api/errors'
import type { NewToken, Role, Token } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { ScrollTable } from '../../components/ScrollTable'
import { formatTime } from '../../format'
import { useAction } from '../../state/action'
import { useConnection } from '../../state/cluster'
import { useDatabases, useGet } from '../../state/request'
import { roles, useSession } from '../../state/session'

const dayS = 24 * 60 * 60
const lifetimes = [
  { value: '', label: 'never' },
  { value: String(dayS), label: 'in a day' },
  { value: String(30 * dayS), label: 'in 30 days' },
  { value: String(365 * dayS), label: 'in a year' },
]

/** Creates, lists and revokes tokens. */
export default function TokensPage() {
  const connection = useConnection()
  const session = useSession()
  const [from, setFrom] = useState('')
  const { data, error, reload } = useGet<{ tokens: Token[]; next?: string | null }>(`/tokens?limit=200&from=${encodeURIComponent(from)}`)
  const isFirst = from === '' && data?.tokens.length === 0
  const pager = (from !== '' || data?.next) && (
    <>
      <TextInput aria-label="First name to list" placeholder="Go to name" value={from} onChange={e => setFrom(e.currentTarget.value)} />
      <Button variant="default" disabled={!data?.next} onClick={() => setFrom(data!.next!)}>
        Next page
      </Button>
    </>
  )
  const [doomed, setDoomed] = useState<string | null>(null)
  const revoke = async (name: string) => {
    // After `partly_applied`, the token is gone too.
    await connection.request(`/tokens/${encodeURIComponent(name)}`, { method: 'DELETE' }).finally(reload)
  }
  const onMade = (token: NewToken) => {
    session.showNewToken(token)
    if (isFirst) {
      // This was the first token, so the cluster requires it from now on.
      session.signIn(token.token)
    }

    reload()
  }
  return (
    <Page title="Tokens" description="Create and revoke the access tokens of applications and users.">
      <ErrorAlert error={error} />
      {isFirst ? (
        <FirstToken onMade={onMade} />
      ) : (
        <>
          <NewTokenForm onMade={onMade} />
          <Panel title="Tokens" flush actions={pager}>
            <ScrollTable label="All tokens" columns={['Name', 'Role', 'Databases', 'Created', 'Expires', '']}>
              {(data?.tokens ?? []).map(t => (
                <Table.Tr key={t.name}>
                  <Table.Td data-label="Name" fw={600}>{t.name}</Table.Td>
                  <Table.Td data-label="Role">{t.role}</Table.Td>
                  <Table.Td data-label="Databases">{t.databases?.join(', ') ?? 'all'}</Table.Td>
                  <Table.Td data-label="Created" className="nowrap">{formatTime(t.created)}</Table.Td>
                  <Table.Td data-label="Expires" className="nowrap">
                    {t.expires ? formatTime(t.expires) : 'never'}{' '}
                    {t.expired && (
                      <Badge color="red" variant="light" size="sm">
                        expired
                      </Badge>
                    )}
                  </Table.Td>
                  <Table.Td ta="right">
                    <Button variant="default" size="compact-xs" onClick={() => setDoomed(t.name)}>
                      Revoke
                    </Button>
                  </Table.Td>
                </Table.Tr>
              ))}
            </ScrollTable>
          </Panel>
        </>
      )}
      {doomed !== null && (
        <ConfirmDialog
          title={`Revoke ${doomed}`}
          action="Revoke"
          isDangerous
          onConfirm={() => revoke(doomed)}
          onClose={() => setDoomed(null)}
        >
          <Text size="sm">
            All nodes will reject this token.{session.access?.token === doomed && ' You are signed in with it, so you will be signed out.'}
          </Text>
        </ConfirmDialog>
      )}
    </Page>
  )
}

/** The first token exists even if some nodes have not confirmed it, and the user would be locked out without it. */
function keepToken(error: unknown): NewToken {
  if (error instanceof ApiError && error.problem.token !== undefined) {
    return { token: error.problem.token, name: 'admin', warnings: [error.message] }
  }

  throw error
}

/** Shown if the cluster has no tokens. Creates the first one. */
function FirstToken({ onMade }: { onMade: (token: NewToken) => void }) {
  const connection = useConnection()
  const [isAsking, setAsking] = useState(false)
  return (
    <Panel>
      <EmptyState title="This cluster has no tokens">
        <Stack gap="sm" align="center">
          <span>
            Only clients on the same machine have access, and on Linux only those of the node&apos;s user and root. After you create the
            first token, all nodes require one.
          </span>
          <Button onClick={() => setAsking(true)}>Create first token</Button>
        </Stack>
      </EmptyState>
      {isAsking && (
        <ConfirmDialog
          title="Require tokens"
          action="Create token"
          isDangerous
          onConfirm={async () => onMade(await connection.request<NewToken>('/tokens/init', { method: 'POST' }).catch(keepToken))}
          onClose={() => setAsking(false)}
        >
          <Text size="sm">
            This creates an admin token and signs you in with it. All clients will need a token. The admin token is shown only once, so
            store it safely.
          </Text>
        </ConfirmDialog>
      )}
    </Panel>
  )
}

function NewTokenForm({ onMade }: { onMade: (token: NewToken) => void }) {
  const connection = useConnection()
  const [name, setName] = useState('')
  const [role, setRole] = useState<Role>('read')
  const [databases, setDatabases] = useState<string[]>([])
  const existing = useDatabases().data?.databases.map(d => d.name)
  const missing = databases.filter(database => role !== 'admin' && existing?.includes(database.toLowerCase()) === false)
  const [lifetime, setLifetime] = useState('')
  const { isBusy, error, run } = useAction()
  const create = async (event: FormEvent) => {
    event.preventDefault()
    await run(async () => {
      const body = {
        name: name.trim(),
        role,
        ...(databases.length > 0 && role !== 'admin' && { databases }),
        ...(lifetime !== '' && { expires_in_s: Number(lifetime) }),
      }
      onMade(await connection.request<NewToken>('/tokens', { method: 'POST', body }))
      setName('')
    })
  }
  return (
    <Panel title="New token">
      <form onSubmit={event => void create(event)}>
        <Group gap="sm" align="flex-end">
          <TextInput
            label="Name"
            value={name}
            onChange={event => setName(event.currentTarget.value)}
            placeholder="shop"
            autoComplete="off"
            spellCheck={false}
            w={160}
          />
          <Select label="Role" value={role} data={[...roles]} onChange={value => value && setRole(value as Role)} w={110} />
          <TagsInput
            label="Databases"
            placeholder={databases.length === 0 ? 'all' : ''}
            data={existing ?? []}
            value={databases}
            onChange={setDatabases}
            disabled={role === 'admin'}
            w={220}
          />
          <Select label="Expires" value={lifetime} data={lifetimes} onChange={value => setLifetime(value ?? '')} w={130} />
          <Button type="submit" disabled={name.trim() === ''} loading={isBusy}>
            Create token
          </Button>
        </Group>
      </form>
      {missing.length > 0 && (
        <Text size="sm" mt="xs" role="alert">
          There is no database {missing.join(' or ')}. Check the spelling, unless you will create it later.
        </Text>
      )}
      {error !== null && (
        <div style={{ marginTop: '0.75rem' }}>
          <ErrorAlert error={error} />
        </div>
      )}
    </Panel>
  )
}
