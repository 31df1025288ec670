import type { LoadingStatus, Protections } from '@caskade/backup/internal'
import { gates, protocolOf } from '@caskade/cluster/internal'
import type { Catalog, CatalogLoading } from '@caskade/engine'
import { tagIs } from '@caskade/engine/internal'
import { RequestError } from '../keyspace/request-error.js'
import { sharedSecretProblem } from '../routing/database/user-catalog.js'
import { requireGate } from '../routing/member/protocol-gate.js'
import type { Router } from '../routing/router.js'
import type { ClosureGate } from './closure-gate.js'
import { rawPage } from './raw-listing.js'

/*
 * The steps by which a restore or an import closes a database, and opens it again. Each changes the catalog's `loading`
 * by compare-and-set, and may be repeated. See docs/internals/backup-formats.md#closing-the-destination.
 */

export interface LoadingNode {
  readonly router: Router
  readonly gate: ClosureGate
}

const refusal = (message: string): RequestError => new RequestError('CASKADE_BAD_REQUEST', message)
const taken = (): RequestError => refusal('another restore or import has begun on this database: let it end first')

function change({ router }: LoadingNode, edit: (catalog: Catalog) => Catalog): Promise<void> {
  return router.env.change(edit, true)
}

/** Returns the catalog's mark, and throws unless it is that of the run `id`. */
function ownMark(catalog: Catalog | undefined, id: string): CatalogLoading {
  if (catalog?.loading?.id !== id) throw taken()
  return catalog.loading
}

const isMember = ({ route }: Router): boolean => route.epoch !== 0

export async function loadingStatus({ router, gate }: LoadingNode): Promise<LoadingStatus> {
  await router.env.catchUp()
  const { loading, users = [], eviction, bucketLimits } = router.env.catalog ?? {}
  const isCluster = isMember(router)
  return {
    canClose: !isCluster || protocolOf(router.localMember!.node.topology ?? {}) >= gates.closedRestore.protocol,
    loading,
    reason: gate.closure?.reason,
    isCluster,
    hasUsers: users.length > 0,
    hasLimit: Boolean(eviction?.maxmemory || bucketLimits),
    ...gate.secrets,
  }
}

async function hasKeys(router: Router): Promise<boolean> {
  for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
    const page = await rawPage(router, after, true)
    if (page.entries.some(({ tag }) => tagIs.listed(tag))) return true
    after = page.last
  }
  return false
}

/**
 * Closes the database for the run `mark.id`, which takes over from the run `previousId`, if that is not empty. Unless
 * the mark is checked, the database must be empty once no client can write any more. If it is not, it opens again.
 */
export async function beginLoading(node: LoadingNode, mark: CatalogLoading, previousId: string): Promise<void> {
  const { router, gate } = node
  const { id } = mark
  if (isMember(router)) requireGate(router.localMember!, gates.closedRestore, 'restores that refuse clients')
  await router.env.catchUp()
  await change(node, (catalog) => {
    const { loading } = catalog
    if (loading?.id === id) return catalog
    if ((loading?.id ?? '') !== previousId || (loading?.kind ?? mark.kind) !== mark.kind) throw taken()
    return { ...catalog, loading: { ...mark, isChecked: loading?.isChecked ?? mark.isChecked } }
  })
  await gate.fence()
  if (ownMark(router.env.catalog, id).isChecked) return
  const isEmpty = !(await hasKeys(router))
  await change(node, (catalog) => {
    const loading = ownMark(catalog, id)
    // The keys may be the run's own, if a repetition of this request has overtaken it.
    return { ...catalog, loading: isEmpty || loading.isChecked ? { ...loading, isChecked: true } : undefined }
  })
  await router.env.spread()
  if (router.env.catalog!.loading === undefined)
    throw refusal('the database is not empty, because a client has just written to it: stop the clients, and empty it')
}

/**
 * Makes a restore's records durable before it stores its progress, which a power cut could otherwise keep without them.
 * A standalone node has both in one log.
 */
export async function syncLoaded({ router, gate }: LoadingNode): Promise<void> {
  if (!isMember(router) || gate.closure === undefined) return
  await gate.fence()
  await router.env.sync()
}

/** Returns the catalog with those protections of a backup that the database does not have of its own. */
function withProtections({ router, gate }: LoadingNode, catalog: Catalog, given: Protections): Catalog {
  const { users, awaitsLogin, eviction, bucketLimits } = given
  const limited = bucketLimits === undefined || catalog.bucketLimits ? catalog : { ...catalog, bucketLimits }
  const next = eviction === undefined || catalog.eviction?.maxmemory ? limited : { ...limited, eviction }
  if (catalog.users?.length) return next
  if (users === undefined) return awaitsLogin && !gate.secrets.hasPassword ? { ...next, awaitsLogin } : next
  if (isMember(router) && !gate.secrets.hasOwnSecret) throw refusal(sharedSecretProblem)
  return { ...next, users, userChanges: (catalog.userChanges ?? 0) + 1 }
}

/** Opens the database once its records are durable. The same change of the catalog installs the protections. */
export async function endLoading(node: LoadingNode, id: string, protections: Protections): Promise<void> {
  const { env } = node.router
  await env.catchUp()
  if (env.catalog?.loading !== undefined) {
    ownMark(env.catalog, id)
    await node.gate.fence()
    await env.sync()
    await change(node, (catalog) => {
      if (catalog.loading === undefined) return catalog
      ownMark(catalog, id)
      return { ...withProtections(node, catalog, protections), loading: undefined, lastLoadingId: id }
    })
  }
  if (env.catalog?.lastLoadingId !== id) throw taken()
  await env.spread()
}

/** Deletes the records of an unfinished restore, and opens the database. `id` is new. */
export async function discardRestore(node: LoadingNode, id: string): Promise<void> {
  const { router, gate } = node
  await router.env.catchUp()
  // The new id stops a restore that still runs. Without a plan, none can resume among partly deleted records.
  const takeOver = (catalog: Catalog | undefined): CatalogLoading => {
    if (catalog?.loading?.kind !== 'restore')
      throw refusal(`there is no unfinished restore to discard${gate.closure ? `, but ${gate.closure.reason}` : ''}`)
    return { kind: 'restore', id, isChecked: catalog.loading.isChecked }
  }
  takeOver(router.env.catalog)
  await change(node, (catalog) => ({ ...catalog, loading: takeOver(catalog) }))
  await gate.fence()
  // Before the check, the restore has written nothing, and any keys are those of clients.
  if (ownMark(router.env.catalog, id).isChecked) await router.clear(undefined)
  await endLoading(node, id, {})
}
