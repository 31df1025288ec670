import type { Catalog, CatalogLoading } from '@caskade/engine'

/* The JSON of CASKADE.LOADING. See docs/internals/backup-formats.md#closing-the-destination. */

export interface LoadingStatus {
  /** False until a cluster of an earlier release has finished its upgrade. */
  readonly canClose: boolean
  readonly loading?: CatalogLoading | undefined
  /** Why the node refuses clients, and the ways out. */
  readonly reason?: string | undefined
  readonly isCluster: boolean
  readonly hasUsers: boolean
  readonly hasLimit: boolean
  readonly hasPassword: boolean
  readonly hasOwnSecret: boolean
}

/** The parts of a backup's catalog that take effect when its restore ends. */
export type Protections = Pick<Catalog, 'users' | 'awaitsLogin' | 'eviction' | 'bucketLimits'>

/** Parses the reply to CASKADE.LOADING STATUS. Resolves to `undefined` if the database cannot be closed. */
export async function loadingStatusIn(reply: Promise<unknown>): Promise<LoadingStatus | undefined> {
  try {
    const status: LoadingStatus = JSON.parse(String(await reply))
    return status.canClose ? status : undefined
  } catch (error) {
    // Release 0.6.0 and earlier ones do not have the command.
    if (/^(?:ERR )?unknown command/.test((error as Error).message)) return undefined
    throw error
  }
}
