import { writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { backup, listBackup } from '@caskade/backup'
import { open } from 'caskade'
import { expect, onTestFinished, test, vi } from 'vitest'
import { credentials, type Fault, relayTo, withStore } from './object-stores.js'
import { Runner, restoredKeys, scratch, writeKey } from './runner.js'
import { caskade, clusterOf } from './served.js'

/* These faults strike sealed objects, whatever kind of bucket their records are from. So only strong keys are used. */

const pollOptions = { timeout: 60_000 }
const regionOf = ({ headers }: IncomingMessage) => headers.authorization!.split('/')[2]

function useEnv(variables: Record<string, string | undefined>): void {
  for (const [name, value] of Object.entries(variables)) {
    const before = process.env[name]
    vi.stubEnv(name, value)
    onTestFinished(() => void vi.stubEnv(name, before))
  }
}

withStore('minio', (s3) => {
  test('a runner outlives refusals, and status and metrics tell of them', async () => {
    const { cluster, db } = await clusterOf(1)
    const metrics = async () => (await fetch(`${cluster.url}/metrics`)).text()
    let refusal: [method: string, fault: Fault] = ['', undefined]
    const endpoint = await relayTo(s3.endpoint!, ({ method }) => (method === refusal[0] ? refusal[1] : undefined))
    const runner = new Runner(db, 's3://backups/refused', { s3: { ...s3, endpoint } })
    await runner.reach(1)
    for (const [method, status, code] of [
      ['PUT', 409, 'OperationAborted'],
      ['PUT', 400, 'ExpiredToken'],
      ['GET', 403, 'AccessDenied'],
      ['PUT', 404, 'NoSuchBucket'],
    ] as const) {
      refusal = [method, [status, code]]
      await expect.poll(metrics, pollOptions).toMatch(/^caskade_backup_problems [1-9]/m)
      const { restorableMs } = runner
      await db.put(code, 1)
      await runner.until('failure', runner.count('failure') + 2)
      expect(runner.restorableMs).toBe(restorableMs)
      if (status === 409)
        expect((await caskade('status', '--url', cluster.url)).text).toMatch(/problem: .*OperationAborted/)
      refusal = ['', undefined]
      await runner.reach(Date.now())
    }
    await expect.poll(metrics, pollOptions).toMatch(/^caskade_backup_problems 0/m)
    await runner.stop()
    expect(await metrics()).toContain(`caskade_backup_failures_total ${runner.count('failure')}\n`)
    expect((await caskade('status', '--url', cluster.url)).text).toMatch(/failures, the last at .*: the S3 bucket/)
    expect([runner.count('base'), (await restoredKeys('s3://backups/refused', { s3 })).records]).toEqual([1, 4])
  })

  test('a runner that may not delete goes on, and prunes when it may', async () => {
    await using db = await open(':memory:')
    let fault: Fault = [403, 'AccessDenied']
    const endpoint = await relayTo(s3.endpoint!, ({ method }) => (method === 'DELETE' ? fault : undefined))
    const runner = new Runner(db, 's3://backups/kept', { s3: { ...s3, endpoint }, keepMs: 0, baseEveryMs: 100 })
    await runner.until('failure')
    await runner.reach(Date.now())
    expect(runner.count('pruned')).toBe(0)
    fault = undefined
    await runner.until('pruned')
    await runner.stop()
  })

  test('a runner takes credentials that are renewed in their file', async () => {
    const path = scratch()('credentials')
    const save = (secret: string) =>
      writeFileSync(path, `[default]\naws_access_key_id=${credentials.accessKeyId}\naws_secret_access_key=${secret}\n`)
    useEnv({ AWS_SHARED_CREDENTIALS_FILE: path, AWS_ACCESS_KEY_ID: undefined, AWS_PROFILE: undefined })
    save(credentials.secretAccessKey)
    await using db = await open(':memory:')
    const faults: Fault[] = []
    const endpoint = await relayTo(s3.endpoint!, () => faults.pop())
    const runner = new Runner(db, 's3://backups/renewed', { s3: { endpoint } })
    await runner.reach(1)
    save('a wrong one')
    faults.push([400, 'ExpiredToken'])
    await runner.until('failure', 2)
    save(credentials.secretAccessKey)
    await runner.reach(Date.now())
    await runner.stop()
  })

  test('the region is that of the profile, and a redirect is remembered', async () => {
    const path = scratch()('config')
    writeFileSync(path, '[default]\nregion = eu-central-1\n')
    useEnv({ AWS_CONFIG_FILE: path, AWS_REGION: undefined, AWS_DEFAULT_REGION: undefined, AWS_PROFILE: undefined })
    const regions: unknown[] = []
    const endpoint = await relayTo(s3.endpoint!, (asked, answer) => {
      regions.push(regionOf(asked))
      if (regionOf(asked) === 'eu-west-1') return undefined
      answer.setHeader('x-amz-bucket-region', 'eu-west-1')
      return [301, 'PermanentRedirect']
    })
    await using db = await open(':memory:')
    await backup(db, 's3://backups/moved', { key: writeKey, once: true, s3: { ...s3, endpoint } })
    expect(regions.filter((region) => region !== 'eu-west-1')).toEqual(['eu-central-1'])
  })

  test('a clock that differs from that of the store is corrected', async () => {
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 20 * 60_000 })
    onTestFinished(() => void vi.useRealTimers())
    await expect(listBackup('s3://backups/none', { s3 })).rejects.toThrow('there is no backup')
  })
})
