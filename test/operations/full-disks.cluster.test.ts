import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { statfsSync } from 'node:fs'
import { join } from 'node:path'
import { RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { canRunMachines } from './machine.js'
import { Machines, patience } from './machines.js'

describe.skipIf(!canRunMachines)('runbooks (need root and loop devices)', () => {
  test('records and their history have filled all disks: deletions work, and make room', async () => {
    const machines = await Machines.create(3)
    onTestFinished(() => machines.end())
    for (const machine of machines.all) await machine.start()
    await machines.complete()
    const { ports } = machines.at(1)
    const on = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{}' }
    expect((await fetch(`http://127.0.0.1:${ports.http}/api/v1/history`, on)).status).toBe(200)
    for (const { disk } of machines.all) {
      const { bavail, bsize } = statfsSync(disk)
      execFileSync('fallocate', ['--length', `${bavail * bsize - (200 << 20)}`, join(disk, 'other')])
    }

    const client = await RespClient.connect(ports.resp)
    onTestFinished(() => client.close())
    const reply = (...words: (string | Buffer)[]) => client.call(...words).then((text) => text.trim())
    const keys: string[] = []
    for (let refusals = 0; refusals < 3; ) {
      const answer = await reply('SET', `key:${keys.length}`, randomBytes(512 << 10))
      refusals = answer === '+OK' ? 0 : refusals + 1
      if (answer === '+OK') keys.push(`key:${keys.length}`)
      else expect(answer).toMatch(/^-(MISCONF|TRYAGAIN|UNCERTAIN) /)
    }
    expect(keys.length).toBeGreaterThan(10)

    for (const key of keys) await vi.waitFor(async () => expect(await reply('DEL', key)).toMatch(/^:[01]$/), patience)
    await vi.waitFor(async () => expect(await reply('SET', 'after', randomBytes(256 << 10))).toBe('+OK'), patience)
    expect(await reply('EXISTS', ...keys)).toBe(':0')
  })
})
