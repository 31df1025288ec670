import type { Router } from '../routing/router.js'

/**
 * Copies a member's catalog from the topology into its store, where checkpoints and `open()` find it. The cluster does
 * that once a second, which is too late for a backup that follows a change of users.
 */
export async function storeCatalog({
  env,
  store,
  localMember,
}: Pick<Router, 'env' | 'store' | 'localMember'>): Promise<void> {
  const { catalog } = env
  if (catalog === undefined || localMember?.node.strong === undefined) return
  // A history that is being switched has no start or end yet, so the store keeps its earlier state.
  const { history, historyEnd, ...rest } = catalog
  const isSwitching = (history?.since ?? historyEnd) === 0
  await store.catalog!.change((own) => (isSwitching ? { ...own, ...rest, loading: rest.loading } : catalog))
}
