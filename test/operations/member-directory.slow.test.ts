import { readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { destroyStore, openRecordLog } from '@caskade/engine'
import { CaskadeLevel } from '@caskade/level'
import { startNode } from '@caskade/server'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, test } from 'vitest'

const refusal = /member of a cluster/

const filesOf = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).map(
    (name) => `${name} ${statSync(join(directory, name)).mtimeMs}`,
  )

test('a program can read the directory of a stopped member, and cannot write there in any way', async () => {
  await using cluster = await createTestCluster({ nodes: 2, partitions: 4 })
  const { store, resp } = cluster.node(2).server
  const { directory } = store
  await using remote = await open(`caskade://127.0.0.1:${resp.port}`)
  await remote.put('a', 'of the cluster')
  await expect.poll(() => store.get(Buffer.from('a')), { timeout: 30_000 }).toBeDefined()
  await cluster.stop(2)

  for (const hasMarker of [true, false]) {
    if (!hasMarker) rmSync(join(directory, 'cluster/MEMBER'))
    const files = filesOf(directory)
    for (const path of [directory, join(directory, 'cluster/node')]) {
      await expect(destroyStore(path)).rejects.toThrow(refusal)
      await using db = await open(path, { readOnly: false })
      if (path === directory) expect(await db.get('a')).toBe('of the cluster')
      for (const write of [() => db.put('a', 1), () => db.batch([{ type: 'del', key: 'a' }]), () => db.clear()])
        await expect(write()).rejects.toMatchObject({
          code: 'CASKADE_READ_ONLY',
          message: expect.stringMatching(refusal),
        })
    }
    const level = new CaskadeLevel(directory)
    await expect(level.put('a', '1')).rejects.toThrow(refusal)
    await level.close()
    await expect(openRecordLog(join(directory, 'cluster/journal'))).rejects.toThrow(refusal)
    await expect(startNode({ dataDir: directory, respPort: 0, httpPort: 0, peerPort: undefined })).rejects.toThrow(
      refusal,
    )
    expect(filesOf(directory)).toEqual(files)
  }
  await cluster.restart(2)
  expect(await remote.get('a')).toBe('of the cluster')
})
