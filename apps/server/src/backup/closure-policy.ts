import type { Catalog } from '@caskade/engine'

/** Why a node refuses data commands. See docs/reference/backup-contents.md#a-closed-destination. */
export interface Closure {
  /** The id that a connection must have declared to use the data. Only that of a restore or import can be declared. */
  readonly id: string
  /** The cause, then a colon and the ways out. `/readyz` shows only the cause to callers without a login. */
  readonly reason: string
  readonly allowsReads: boolean
  /** Whether `/readyz` passes meanwhile, so that load balancers go on sending reads. */
  readonly staysReady?: boolean
}

const loadingReasons = {
  restore:
    'the database is loading a backup: wait for "caskade restore". If it has stopped, run it again to resume, or ' +
    'delete what it has written with "caskade restore --discard --url ADDRESS"',
  import:
    'the database is loading the keys of a Redis, and refuses writes: wait until "caskade import --follow" says that ' +
    'the clients can move. If it has stopped, run it again to resume, or keep what it has copied with ' +
    '"caskade import --finish"',
  time:
    'the database refuses writes while it rewrites its expiries, because its time stood still after a clock was ahead: ' +
    'it opens again by itself. See "caskade manual runbooks/wrong-clock.md"',
} as const

const loginReason =
  'the database was restored without its users, and needs a login: restart the nodes with --password-file, or ' +
  'create an administrator with "caskade user put" and then run "caskade user put default off"'

export interface ClosureInputs {
  readonly catalog: Catalog | undefined
  readonly hasPassword: boolean
  /** Set if the node lacks the multi-master records of the backup from which its directory was restored. */
  readonly bucketsProblem: string | undefined
}

export function closureOf({ catalog, hasPassword, bucketsProblem }: ClosureInputs): Closure | undefined {
  const { loading, awaitsLogin, users = [] } = catalog ?? {}
  if (loading !== undefined) {
    const { id, kind } = loading
    return { id, reason: loadingReasons[kind], allowsReads: kind !== 'restore', staysReady: kind === 'time' }
  }
  if (bucketsProblem !== undefined) return { id: 'buckets', reason: bucketsProblem, allowsReads: false }
  // Any rule for `default` is an operator's decision about clients without a login.
  if (awaitsLogin && !hasPassword && !users.some(({ name }) => name === 'default'))
    return { id: 'login', reason: loginReason, allowsReads: false }
  return undefined
}
