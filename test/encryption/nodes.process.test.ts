import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { backup, restore } from '@caskade/backup'
import { fileKeys, newEncryptionKey } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { startNode } from '@caskade/server'
import { caskadePath } from '@caskade/server/processes'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, onTestFinished, test } from 'vitest'
import { restoreKey, scratch, writeKey } from '../backup/runner.js'
import { filesWith, fingerprintOf } from './files.js'

const known = ['known-key', 'known-value', btoa('known-key')]
const timeoutMs = 60_000

test('no file and no log of a cluster has a key or a value, nor has a backup or what is restored from it', async () => {
  const inside = scratch()
  const encryptions = [1, 2, 3].map(() => ({ keys: [newEncryptionKey()] }))
  await using cluster = await createTestCluster({
    nodes: 3,
    config: (node) => ({
      encryption: encryptions[node - 1],
      backupDir: inside(`backups-${node}`),
      logFile: inside(`log-${node}`),
      logLevel: 'debug',
      memtableBytes: 64 << 10,
      requestTimeoutMs: 30_000,
    }),
  })
  const ask = async (method: string, path: string, body: object) => {
    const headers = { 'content-type': 'application/json' }
    const answer = await fetch(`${cluster.url}/api/v1/${path}`, { method, headers, body: JSON.stringify(body) })
    expect(answer.ok, await answer.text()).toBe(true)
  }
  const db = await open(`caskade://${cluster.host}:${cluster.port}`, { timeoutMs })
  onTestFinished(() => db.close())
  const value = { text: 'known-value '.repeat(100) }
  const put = (from: number) =>
    Promise.all(Array.from({ length: 100 }, (_, i) => db.put(`known-key:${from + i}`, value)))
  await put(0)
  await backup(db, inside('target'), { key: writeKey, once: true })
  await ask('PUT', 'buckets/cart:', { kind: 'multi-master', n: 3, r: 2, w: 2, rule: 'lww' })
  await db.put('cart:known-key', value)
  const redis = await RespClient.connect(cluster.port)
  expect(await redis.call('EVAL', 'redis.log(redis.LOG_WARNING, ARGV[1]) return 7', '0', 'known-value')).toContain('7')
  redis.close()

  // The others read what it has missed from their journals.
  await cluster.kill(3)
  await put(100)
  expect(filesWith(cluster.directory, ...known)).toEqual([])
  await cluster.restart(3)
  await cluster.ready()
  await ask('POST', 'checkpoint', { name: 'whole' })
  await restore(inside('target'), inside('restored'), { key: restoreKey, fileEncryption: encryptions[1] })
  expect(existsSync(inside('backups-1/whole/BUCKETS'))).toBe(true)
  expect(filesWith(inside(''), '"text":"(hidden)"')).toHaveLength(1)
  expect([...filesWith(cluster.directory, ...known), ...filesWith(inside(''), ...known)]).toEqual([])
  const { dataDir } = cluster.node(1).server.config
  for (const directory of [dataDir, join(dataDir, 'cluster/node'), join(dataDir, 'cluster/journal')])
    expect(new Set(fileKeys(directory).map(({ keyId }) => keyId?.length))).toEqual(new Set([16]))

  const rotated = { keys: [newEncryptionKey()] }
  writeFileSync(inside('keys'), [...rotated.keys, ...encryptions[0]!.keys].join('\n'))
  const rewrite = ['key', 'rewrite', inside('backups-1'), '--encryption-key-file', inside('keys')]
  await promisify(execFile)(process.execPath, [caskadePath, ...rewrite])

  await using restored = await open(inside('restored'), { encryption: encryptions[1] })
  expect(await restored.get('known-key:99')).toEqual(value)
  const ports = { respPort: 0, httpPort: 0, peerPort: 0, partitions: 16 }
  const node = await startNode({ ...ports, dataDir: inside('backups-1/whole'), encryption: rotated })
  onTestFinished(() => node.close())
  await using fromBackup = await open(`caskade://127.0.0.1:${node.resp.port}`, { timeoutMs })
  expect([await fromBackup.get('known-key:199'), await fromBackup.get('cart:known-key')]).toEqual([value, value])

  await cluster.stop(1)
  const before = fingerprintOf(dataDir)
  for (const encryption of [undefined, encryptions[1]])
    await expect(startNode({ ...ports, dataDir, encryption })).rejects.toMatchObject({ code: 'CASKADE_WRONG_KEY' })
  expect(fingerprintOf(dataDir)).toEqual(before)
})
