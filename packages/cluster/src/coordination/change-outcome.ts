import type { Topology } from '../port/topology.js'

/** Why a change was refused. A refused change has changed nothing. */
export type ChangeRefusalCode =
  | 'CASKADE_BAD_REQUEST'
  | 'CASKADE_NO_SUCH_MEMBER'
  | 'CASKADE_NO_SUCH_BUCKET'
  | 'CASKADE_BUCKET_EXISTS'
  | 'CASKADE_MOVE_CONFLICT'
  | 'CASKADE_LAST_MEMBER'
  | 'CASKADE_OTHER_LIFE'
  | 'CASKADE_TOO_MANY'
  | 'CASKADE_UPGRADE_NEEDED'

/**
 * Thrown when the topology does not allow a change. It never leaves the pure change functions: `changeTopology` catches
 * it and returns an outcome.
 */
export class ChangeRefusal extends Error {
  override readonly name = 'ChangeRefusal'
  readonly code: ChangeRefusalCode

  constructor(code: ChangeRefusalCode, message: string) {
    super(message)
    this.code = code
  }
}

export type ChangeOutcome =
  | { readonly status: 'changed'; readonly topology: Topology }
  /** The topology is already as requested, for example because the change was retried. */
  | { readonly status: 'unchanged' }
  | { readonly status: 'refused'; readonly code: ChangeRefusalCode; readonly message: string }
