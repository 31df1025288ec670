import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { statfsSync } from 'node:fs'
import { join } from 'node:path'
import { RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { canRunMachines } from './machine.js'
import { Machines, pollOptions } from './machines.js'

describe.skipIf(!canRunMachines)('runbooks (need root and loop devices)', () => {
  test.each([
    ['strong records and their history', 'strong:', 'bucket:'],
    ['multi-master records', 'bucket:', 'strong:'],
  ])('%s have filled all disks: deletions work, and make room', async (_, prefix, otherPrefix) => {
    const machines = await Machines.create(3)
    onTestFinished(() => machines.end())
    for (const machine of machines.all) await machine.start()
    await machines.complete()
    const { ports } = machines.at(1)
    const put = (path: string, body: object) =>
      fetch(`http://127.0.0.1:${ports.http}/api/v1/${path}`, {
        method: 'PUT',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      })
    expect((await put('history', {})).status).toBe(200)
    await vi.waitFor(async () => {
      expect(await (await put('buckets/bucket:', { kind: 'multi-master' })).json()).toMatchObject({ state: 'active' })
    }, pollOptions)
    const client = await RespClient.connect(ports.resp)
    onTestFinished(() => client.close())
    const reply = (...words: (string | Buffer)[]) => client.call(...words).then((text) => text.trim())
    const inOtherStore = `${otherPrefix}key`
    await vi.waitFor(async () => expect(await reply('SET', inOtherStore, 'value')).toBe('+OK'), pollOptions)
    for (const { disk } of machines.all) {
      const { bavail, bsize } = statfsSync(disk)
      execFileSync('fallocate', ['--length', `${bavail * bsize - (200 << 20)}`, join(disk, 'other')])
    }

    const keys: string[] = []
    for (let refusals = 0; refusals < 3;) {
      const answer = await reply('SET', `${prefix}${keys.length}`, randomBytes(512 << 10))
      refusals = answer === '+OK' ? 0 : refusals + 1
      if (answer === '+OK') keys.push(`${prefix}${keys.length}`)
      else expect(answer).toMatch(/^-(MISCONF|TRYAGAIN|UNCERTAIN) /)
    }
    expect(keys.length).toBeGreaterThan(10)
    if (prefix === 'bucket:') {
      const { summary } = await machines.at(1).get<{ summary: string[] }>('cluster')
      expect(summary.join(' ')).toMatch(/The disk of node \d refuses writes/)
    }

    for (const key of [inOtherStore, ...keys])
      await vi.waitFor(async () => expect(await reply('DEL', key)).toMatch(/^:[01]$/), pollOptions)
    for (const each of [prefix, otherPrefix])
      await vi.waitFor(
        async () => expect(await reply('SET', `${each}after`, randomBytes(256 << 10))).toBe('+OK'),
        pollOptions,
      )
    expect(await reply('EXISTS', ...keys)).toBe(':0')
    expect(await reply('EXISTS', inOtherStore)).toBe(':0')
  })
})
