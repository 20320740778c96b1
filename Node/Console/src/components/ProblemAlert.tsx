import { Alert, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Diagnosis } from '../api/types'
import { AlertIcon } from '../icons'

/** A problem that a check has found, with its advice. Not a live region, because its numbers change twice a second. */
export function ProblemAlert({ problem, children }: { problem: Diagnosis; children?: ReactNode }) {
  return (
    <Alert color="red" role="group" title={problem.title} icon={<AlertIcon />}>
      <Text size="sm" style={{ overflowWrap: 'anywhere' }}>
        {problem.detail}
      </Text>
      <Text size="sm" mt={4}>
        {problem.advice}
      </Text>
      {children}
    </Alert>
  )
}
