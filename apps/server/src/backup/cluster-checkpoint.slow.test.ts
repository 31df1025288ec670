import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { temporaryKeepMs } from '@caskade/backup/internal'
import { foundTogether } from '@caskade/cluster/internal'
import { openStore } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { type TestNode, temporaryDirectory, testNode } from '../testing/test-node.js'

/* Tests backups of strong buckets. bucket-backup.slow.test.ts tests the same faults with multi-master buckets. */

const keys = Array.from({ length: 300 }, (_, i) => `key:${i}`)

/** test/backup has more tests. */
async function clusterOf(count: number): Promise<TestNode[]> {
  const backups = await temporaryDirectory()
  const config = { peerPort: 0, partitions: 16, testCluster: { isFounder: true }, drainMs: 0 }
  const start = (i: number) => testNode({ ...config, machine: `m${i}`, backupDir: join(backups, `${i}`) })
  const nodes = await Promise.all(Array.from({ length: count }, (_, i) => start(i)))
  const founders = nodes.map(({ node }) => node.partitions!.node.founder)
  await foundTogether(founders, config.partitions)
  await setAll(nodes[0]!, '1000')
  return nodes
}

async function setAll({ url }: TestNode, value: string): Promise<void> {
  const body = JSON.stringify({ operations: keys.map((key) => ({ key, value })) })
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  const write = async () => (await fetch(`${url}/api/v1/kv/batch/write?atomic=false`, options)).status
  await expect.poll(write, { timeout: 60_000 }).toBe(200)
}

async function backUp({ url }: TestNode) {
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' }
  return (await (await fetch(`${url}/api/v1/checkpoint`, options)).json()) as { path: string; error?: { code: string } }
}

async function valuesIn(path: string): Promise<(string | undefined)[]> {
  await using store = await openStore(path, { readOnly: true })
  return keys.map((key) => store.getSync(Buffer.from(key))).map((value) => value && Buffer.from(value).toString())
}

test('each of three members backs up every acknowledged write', async () => {
  const cluster = await clusterOf(3)
  for (let round = 0; round < rounds(9, 3); round++) {
    await setAll(cluster[0]!, `${round}`)
    const { path, error } = await backUp(cluster[round % 3]!)
    expect(error).toBeUndefined()
    expect(await valuesIn(path)).toEqual(keys.map(() => `${round}`))
  }
})

test('a member that cannot reach all leaders makes no backup', async () => {
  const cluster = await clusterOf(3)
  await Promise.all(cluster.slice(1).map(({ node }) => node.halt()))
  const node = cluster[0]!
  expect((await backUp(node)).error?.code).toMatch(/^CASKADE_(UNAVAILABLE|UNCERTAIN)$/)
  expect(await readdir(node.node.config.backupDir!).catch(() => [])).toEqual([])
})

test('a backup switches off only a history that nobody else has asked for', async () => {
  const member = (await clusterOf(3))[0]!
  const { node, peers } = member.node.clusterParts!.localMember
  const history = node.history!
  const isOnAfterBackup = async (): Promise<boolean> => {
    expect((await backUp(member)).error).toBeUndefined()
    return (await history.status()).isOn
  }
  expect(await isOnAfterBackup()).toBe(false)

  const callOthers = peers.callOthers.bind(peers)
  const spy = vi.spyOn(peers, 'callOthers').mockImplementation(async (request, ...rest) => {
    if (request.about === 'backup-needs-history') await history.set({})
    return callOthers(request, ...rest)
  })
  expect(await isOnAfterBackup(), 'switched on during the backup').toBe(true)
  expect(await history.status()).toMatchObject({ keepMs: 86_400_000 })
  spy.mockRestore()

  await history.set({ keepMs: temporaryKeepMs })
  expect(await isOnAfterBackup(), 'with any keepMs').toBe(true)

  // Simulate an older release changing the history settings. It increments the change counter `switched`, and preserves
  // the catalog fields that it does not know.
  await history.changeCatalog((catalog) => ({ ...catalog, switched: catalog.switched! + 1 }))
  expect(await isOnAfterBackup(), 'left by a backup of the release before').toBe(false)
})
