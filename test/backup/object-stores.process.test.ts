import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { backup, listBackup, pruneBackup, restore, type S3Options, verifyBackup } from '@caskade/backup'
import { beyondCi } from '@caskade/engine/testing'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { credentials, type Fault, relayTo, withStore } from './object-stores.js'
import { restoreKey, scratch, writeKey } from './runner.js'

/* These faults strike sealed objects, whatever kind of bucket their records are from. So only strong keys are used. */

const { accessKeyId, secretAccessKey } = credentials

/** Passes requests on, but throttles, fails or cuts every second one. */
async function faultyRelay(to: string): Promise<{ endpoint: string; faults: () => number }> {
  const faults: Fault[] = [[503, 'SlowDown'], [500, 'InternalError'], 'broken', 'cut']
  let count = 0
  const endpoint = await relayTo(to, () => (count++ % 2 === 0 ? faults[(count >> 1) % 4] : undefined))
  return { endpoint, faults: () => count >> 1 }
}

for (const command of ['minio', 'rclone'] as const)
  withStore(command, (s3) => {
    async function backUp(target: string, through: S3Options) {
      const inside = scratch()
      await using db = await open(inside('data'))
      for (const round of [1, 2]) {
        for (let i = 0; i < 30; i++) await db.put(`key:${i}`, `${round}`.repeat(50_000))
        await backup(db, target, { key: writeKey, s3: through, once: true, partBytes: 1 })
      }
      return inside
    }

    if (command === 'minio' || beyondCi('object-stores.process.test.ts: a backup is pruned'))
      test('a backup is pruned, verified and restored through throttling, errors and broken connections', async () => {
        const relay = await faultyRelay(s3.endpoint!)
        const options = { key: restoreKey, s3: { ...s3, endpoint: relay.endpoint } }
        const target = 's3://backups/a path/with+signs'
        const inside = await backUp(target, options.s3)
        expect((await pruneBackup(target, { ...options, keepMs: 0 })).objects).toBeGreaterThan(2)
        expect((await verifyBackup(target, options)).problems).toEqual([])
        expect((await restore(target, inside('restored'), options)).records).toBe(30)
        await using db = await open(inside('restored'))
        expect(await db.get('key:29')).toBe('2'.repeat(50_000))
        expect(relay.faults()).toBeGreaterThan(20)
      })

    if (command === 'rclone' || beyondCi('object-stores.process.test.ts: a listing of more'))
      test('a listing of more than 1,000 objects is read to its end', async () => {
        const path = 'backups/many'
        const inside = await backUp(`s3://${path}`, s3)
        const before = await listBackup(`s3://${path}`, { s3 })
        // These names come before those of the real pieces.
        const names = Array.from({ length: 1010 }, (_, i) =>
          [i, i + 1].map((time) => `${time}`.padStart(16, '0')).join('-'),
        )
        mkdirSync(inside('old'))
        for (const name of names) writeFileSync(inside(`old/${name}`), 'x')
        const remote = `:s3,provider=Other,endpoint="${s3.endpoint}",access_key_id=${accessKeyId},secret_access_key=${secretAccessKey}`
        const copyArgs = [
          'copy',
          '--transfers',
          '16',
          '--no-traverse',
          '--s3-no-head',
          inside('old'),
          `${remote}:${path}/changes`,
        ]
        const copy = spawn('rclone', copyArgs, {
          env: { PATH: process.env.PATH, HOME: inside(''), AWS_EC2_METADATA_DISABLED: 'true' },
          stdio: 'ignore',
        })
        expect(await once(copy, 'exit')).toEqual([0, null])
        expect(await listBackup(`s3://${path}`, { s3 })).toEqual(before)
        expect((await pruneBackup(`s3://${path}`, { s3, keepMs: 1e9 })).objects).toBeGreaterThanOrEqual(names.length)
      })

    test('wrong credentials and a missing bucket are told apart', async () => {
      const wrong = { ...s3, credentials: { accessKeyId, secretAccessKey: 'wrong' } }
      await expect(listBackup('s3://backups/a', { s3: wrong })).rejects.toThrow('rejected the credentials')
      await expect(listBackup('s3://nothing/a', { s3 })).rejects.toThrow('the S3 bucket nothing does not exist')
    })
  })
