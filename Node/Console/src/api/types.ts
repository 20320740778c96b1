// The types of requests and responses, from the node's OpenAPI document.
import type { components } from './openapi'

type Schemas = components['schemas']

export type ClusterStatus = Schemas['ClusterStatus']
export type Member = Schemas['ClusterMemberStatus']
export type NodeStatus = Schemas['NodeStatus']
export type Diagnosis = Schemas['Diagnosis']
export type Sample = Schemas['ClusterSample']
export type SamplesAnswer = Schemas['SamplesAnswer']
export type TargetFailure = Schemas['FailureStatus']
export type Backup = Schemas['BackupAnswer']
export type BackupsAnswer = Schemas['BackupsAnswer']
export type RestoreAnswer = Schemas['RestoreAnswer']
export type DatabasesAnswer = Schemas['DatabasesAnswer']
export type Database = Schemas['DatabaseAnswer']
export type Table = Schemas['TableAnswer']
export type Column = Schemas['ColumnAnswer']
export type MembersAnswer = Schemas['MembersAnswer']
export type SharedSettings = Schemas['SharedSettings']
export type PromoteAnswer = Schemas['PromoteAnswer']
export type Verification = Schemas['VerificationStatus']
export type Access = Schemas['AccessAnswer']
export type Role = Access['role']
export type Token = Schemas['TokenAnswer']
export type NewToken = Schemas['NewTokenAnswer']
export type SavedQuery = Required<Schemas['SavedQueryFields']>
export type ActivityAnswer = Schemas['ActivityAnswer']
export type ActivityItem = Schemas['ActivityItem']
export type MissingNode = Schemas['MissingNode']
export type StatementsAnswer = Schemas['StatementsAnswer']
export type StatementTotals = Schemas['StatementTotals']
export type ImportAnswer = Schemas['ImportAnswer']
export type ImportProgress = Schemas['ImportProgress']
export type PlanAnswer = Schemas['PlanAnswer']
export type OutboxAnswer = Schemas['OutboxAnswer']
export type OutboxWrite = Schemas['OutboxWrite']
export type Problem = Schemas['Problem']
export type ProblemCode = Schemas['ProblemCode']

/** A value in a row: integers that a double cannot hold are bigints, blobs are `{base64}`. */
export type SqlValue = null | number | bigint | string | { base64: string }

/** The response to a query. */
export interface RowsAnswer {
  columns: string[]
  types: (string | null)[]
  rows: SqlValue[][]
  index: number
  node: number
  elapsed_ms: number
}

/** The response to a write, with rows if it has a `RETURNING` clause. */
export interface WriteAnswer extends Partial<Pick<RowsAnswer, 'columns' | 'types' | 'rows'>> {
  rows_affected: number
  last_insert_id: number
  index: number
  node: number
  elapsed_ms: number
}

/** The response to a transaction. */
export interface TransactionAnswer {
  results: Omit<WriteAnswer, 'index' | 'node' | 'elapsed_ms'>[]
  index: number
  node: number
  elapsed_ms: number
}
