import { Alert, Anchor, Badge, Button, Group, Select, Stack, Text, Tooltip } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useRef, useState, type FormEvent } from 'react'
import { describe } from '../../api/errors'
import { toJson } from '../../api/json'
import { CodeBlock } from '../../components/CodeBlock'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { CopyButton } from '../../components/CopyButton'
import { cancelSecondClick } from '../../components/doubleClick'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { Page } from '../../components/Page'
import { Panel } from '../../components/Panel'
import { quoteName } from '../../components/sqlValues'
import { InfoIcon } from '../../icons'
import { useAction } from '../../state/action'
import { useConnection, useConnectionState, useNodes } from '../../state/cluster'
import { useDatabases } from '../../state/request'
import { useSession } from '../../state/session'
import { CascadeList } from '../data/CascadeList'
import { allRowsOf } from '../data/editing'
import { DangerDialog } from '../sql/DangerDialog'
import { dangerOf, type Danger } from '../sql/dangers'
import type { Target } from '../sql/run'
import { OperationField } from './OperationField'
import { curlOf, operations, requestOf, type Values } from './operations'

/** A form for commands without SQL, with a preview of the request and the response. */
export default function OperationsPage() {
  const connection = useConnection()
  const session = useSession()
  const nodes = useNodes()
  const current = useConnectionState('node')
  const [chosenNode, setChosenNode] = useState<number | null>(null)
  const [chosen, setChosen] = useState('SEARCH')
  const [values, setValues] = useState<Values>({})
  const database = values.database?.trim().toLowerCase() || 'main'
  const { data, reload } = useDatabases(database)
  const [isAsking, setAsking] = useState(false)
  const [dangerous, setDangerous] = useState<{ dangers: Danger[]; target: Target } | null>(null)
  const { isBusy, error, run, forgetError } = useAction()
  const [answer, setAnswer] = useState<unknown>(null)
  const changeCount = useRef(0)

  const allowed = operations.filter(o => session.can(o.role))
  const operation = allowed.find(o => o.command === chosen) ?? allowed.at(0)
  const node = nodes.find(n => n.id === (chosenNode ?? current))
  if (!operation || !node) {
    return (
      <Page title="Operations">
        <Panel>
          <EmptyState title="Loading permissions…" />
        </Panel>
      </Page>
    )
  }

  const { request, problems } = requestOf(operation, values)
  const master = nodes.find(n => n.role === 'master')
  const isAtWrongNode = operation.isMasters && master !== undefined && master.id !== node.id
  const target = String((operation.fields.some(f => f.key === 'table') ? request.table : request.database) ?? '')
  const table = data?.databases.find(d => d.name === database)?.tables.find(t => t.name.toLowerCase() === target.toLowerCase())
  // The last outcome does not belong to the changed request. If it is still under way, it is shown as a notification.
  const change = (next: Values, command = operation.command, nodeId = chosenNode) => {
    changeCount.current++
    setValues(next)
    setChosen(command)
    setChosenNode(nodeId)
    setAnswer(null)
    forgetError()
  }
  const send = async () => {
    setAnswer(null)
    await run(async () => {
      const base = node.origin
      const isRead = operation.role === 'read'
      const sent = isRead ? connection.request('/query', { method: 'POST', body: request, base }) : connection.write(request, { base })
      const sentAt = changeCount.current
      try {
        const response = await sent
        if (changeCount.current === sentAt) {
          setAnswer(response)
        } else {
          notifications.show({ color: 'green', message: `${operation.command} succeeded` })
        }
      } catch (failure) {
        if (changeCount.current === sentAt) {
          throw failure
        }

        notifications.show({ color: 'red', title: `${operation.command} failed`, message: describe(failure).detail, autoClose: false })
      }

      if (operation.isMasters) {
        reload()
      }
    })
  }
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (operation.isDrop) {
      setAsking(true)
    } else if (request.all === true) {
      const sql = `${operation.command === 'DELETE' ? 'DELETE FROM' : 'UPDATE'} ${quoteName(target)}`
      const dangers = [dangerOf(sql, database, data?.databases ?? [])!]
      setDangerous({ dangers, target: { database, base: node.origin, consistency: 'leased' } })
    } else {
      void send()
    }
  }
  return (
    <Page title="Operations" description="Run commands without SQL on a selected node.">
      <div className="form-columns">
        <Panel title="Operation">
          <form onSubmit={submit}>
            <Stack gap="sm">
              <Group grow align="flex-start" gap="sm">
                <Tooltip
                  label="Node that receives the request. Schema changes must go to the master."
                  position="top-start"
                  openDelay={250}
                >
                  <Select
                    label="Node"
                    value={String(node.id)}
                    data={nodes.map(n => ({
                      value: String(n.id),
                      label: `Node ${n.id}${n.role === 'master' ? ' (master)' : ''}${n.reachable ? '' : ' (down)'}`,
                    }))}
                    onChange={value => change(values, operation.command, Number(value))}
                  />
                </Tooltip>
                <Tooltip label="Command to run" position="top-start" openDelay={250}>
                  <Select
                    label="Operation"
                    value={operation.command}
                    data={allowed.map(o => o.command)}
                    onChange={value => change({ database: values.database ?? '', table: values.table ?? '' }, value ?? operation.command)}
                    classNames={{ input: 'mono' }}
                    maxDropdownHeight={320}
                  />
                </Tooltip>
              </Group>
              <Text size="sm" c="dimmed">
                {operation.summary}
              </Text>
              {isAtWrongNode && (
                <Alert color="yellow" icon={<InfoIcon />}>
                  <Text size="sm">
                    Only the master accepts this command, and node {node.id} is not the master.{' '}
                    <Anchor
                      component="button"
                      type="button"
                      size="sm"
                      underline="always"
                      onClick={() => change(values, operation.command, master.id)}
                    >
                      Switch to node {master.id}
                    </Anchor>
                  </Text>
                </Alert>
              )}
              <div className="fields">
                {operation.fields.map(field => (
                  <OperationField
                    key={`${operation.command} ${field.key}`}
                    field={field}
                    values={values}
                    problem={problems[field.key]}
                    databases={data?.databases ?? []}
                    onChange={value => change({ ...values, [field.key]: value })}
                  />
                ))}
              </div>
              <Group justify="flex-end">
                <Button
                  type="submit"
                  loading={isBusy}
                  onClick={cancelSecondClick}
                  disabled={Object.keys(problems).length > 0}
                  {...(operation.isDrop && { color: 'red' })}
                >
                  Send
                </Button>
              </Group>
            </Stack>
          </form>
        </Panel>
        <Panel title="Request" flush actions={<CopyButton text={curlOf(node.origin, request, session.hasToken)} label="Copy as curl" />}>
          <CodeBlock text={`POST ${node.origin}/query\n\n${toJson(request, 2)}`} label="HTTP request" />
        </Panel>
      </div>
      <div aria-live="polite">
        {error !== null ? (
          <ErrorAlert error={error} />
        ) : (
          answer !== null && (
            <Panel
              title="Response"
              flush
              actions={
                <Badge color="green" variant="light">
                  OK
                </Badge>
              }
            >
              <CodeBlock text={toJson(answer, 2)} label="Response body" maxHeight={420} />
            </Panel>
          )
        )}
      </div>
      {isAsking && (
        <ConfirmDialog
          title={`${operation.command} ${target}`}
          action="Drop"
          isDangerous
          phrase={target}
          onConfirm={send}
          onClose={() => setAsking(false)}
        >
          <Text size="sm">{operation.summary} This cannot be undone.</Text>
          {operation.command === 'DROP_TABLE' && table && <CascadeList database={database} rows={allRowsOf(table.name)} />}
        </ConfirmDialog>
      )}
      {dangerous && <DangerDialog {...dangerous} onConfirm={() => void send()} onClose={() => setDangerous(null)} />}
    </Page>
  )
}
