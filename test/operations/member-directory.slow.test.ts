import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { destroyStore, openRecordLog } from '@caskade/engine'
import { CaskadeLevel } from '@caskade/level'
import { startNode } from '@caskade/server'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, test } from 'vitest'

const refusal = /member of a cluster/

const partRefusal = { code: 'CASKADE_WRONG_STORE', message: expect.stringMatching(/member of a cluster.*--partial/) }
const withCause = (error: Error) => Promise.reject(error.cause)

const filesOf = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).map(
    (name) => `${name} ${statSync(join(directory, name)).mtimeMs}`,
  )

test('a program can read the directory of a stopped member, and cannot write there in any way', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4 })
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
      // Without its marker, the member cannot tell that it has all partitions.
      if (path === directory && !hasMarker) {
        await expect(open(path)).rejects.toMatchObject(partRefusal)
        continue
      }
      await using db = await open(path, { readOnly: false })
      if (path === directory) expect(await db.get('a')).toBe('of the cluster')
      if (path === directory) await expect(db.backup(`${directory}-copy`)).rejects.toThrow('caskade backup --data-dir')
      for (const write of [() => db.put('a', 1), () => db.batch([{ type: 'del', key: 'a' }]), () => db.clear()])
        await expect(write()).rejects.toMatchObject({
          code: 'CASKADE_READ_ONLY',
          message: expect.stringMatching(refusal),
        })
    }
    const level = new CaskadeLevel(directory)
    await expect(
      level
        .open()
        .then(() => level.put('a', '1'))
        .catch(withCause),
    ).rejects.toThrow(refusal)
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

test('a marker of an earlier topology or release does not make a part of the records look like all', async () => {
  await using cluster = await createTestCluster({ nodes: 1, partitions: 4 })
  const { store, resp, http } = cluster.node(1).server
  const marker = join(store.directory, 'cluster/MEMBER')
  const read = async () => {
    await using db = await open(store.directory)
    return await db.get('a')
  }
  const editMarker = (fields: object) => {
    const json = JSON.stringify({ ...JSON.parse(readFileSync(marker, 'utf8').split('\n')[0]!), ...fields })
    writeFileSync(marker, `${json}\n${crc32(json).toString(16).padStart(8, '0')}\n`)
  }
  const putBucket = (prefix: string, kind: string) =>
    fetch(`http://127.0.0.1:${http.port}/api/v1/buckets/${prefix}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ kind }),
    })
  await using remote = await open(`caskade://127.0.0.1:${resp.port}`)
  await putBucket('stock:', 'strong')
  await remote.put('a', 1)
  await cluster.stop(1)
  const whole = readFileSync(marker)
  editMarker({ wholeEpoch: undefined })
  expect(await read(), 'the only member of its cluster').toBe(1)
  editMarker({ addresses: ['127.0.0.1:1'] })
  await expect(read()).rejects.toMatchObject(partRefusal)
  writeFileSync(marker, whole.toString().replace('"version":1', '"version":2'))
  await expect(read()).rejects.toMatchObject(partRefusal)
  writeFileSync(marker, whole)

  await cluster.restart(1)
  await putBucket('cart:', 'multi-master')
  await remote.put('cart:ada', 'tea')
  await cluster.stop(1)
  writeFileSync(marker, whole)
  await expect(read()).rejects.toMatchObject(partRefusal)
})
