import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readdir } from 'node:fs/promises'
import { canMount } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { bucketClient } from '../testing/bucket-client.js'
import { temporaryDirectory, testNode } from '../testing/test-node.js'

test.skipIf(!canMount()).for(['strong', 'multi-master'])(
  'a backup that does not fit on its disk leaves the disk as it was, and the node as well: %s',
  async (kind) => {
    const backupDir = await temporaryDirectory()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', backupDir])
    onTestFinished(() => void execFileSync('umount', [backupDir]))
    const { node, url } = await testNode({ backupDir, ...(kind === 'multi-master' && { peerPort: 0, partitions: 4 }) })
    const client = bucketClient({ server: node })
    if (kind === 'multi-master') await client.create('key')
    const put = async (key: string) =>
      expect((await client.set(key, randomBytes(100_000).toString('base64'))).status).toBeLessThan(300)
    for (let i = 0; i < 100; i++) await put(`key${i}`)
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/api/v1/checkpoint`, { method: 'POST', headers, body: '{}' })
    expect([response.status, await response.json()]).toMatchObject([507, { error: { code: 'CASKADE_DISK_FULL' } }])
    expect(await readdir(backupDir)).toEqual([])
    await put('key')
  },
)
