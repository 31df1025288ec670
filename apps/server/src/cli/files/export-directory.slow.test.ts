import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { caskade } from '../../testing/caskade-process.js'
import { fixedNodes, pollOptions, untilHealthy } from '../../testing/fixed-nodes.js'

const runbook = readFileSync(new URL('../../../../../docs/runbooks/damaged-member.md', import.meta.url), 'utf8')
const sortedLines = (text: string) =>
  text
    .split('\n')
    .filter((line) => line.startsWith('{"key"'))
    .sort()
const records = Array.from({ length: 20 }, (_, i) => [
  { key: `cart:text${i}`, value: `tea ${i}`, expiresAt: 4_102_444_800_000 },
  { key: `cart:json${i}`, value: { items: [i] } },
  {
    key: { base64: Buffer.from([...Buffer.from('cart:'), 255, i]).toString('base64') },
    value: '/wA=',
    encoding: 'base64',
  },
  { key: `cart:both${i}`, value: 'a', siblings: [{ value: 'a' }, { value: 'b' }] },
]).flat()

test('the runbook brings back all records of a bucket with N=1 from a node whose state was corrupt', async () => {
  const { start, peer, url, dataDir } = await fixedNodes({ replicas: 1 })
  const first = await start(0)
  await start(1, { join: [peer(0)] })
  const third = await start(2, { join: [peer(0)] })
  await untilHealthy(first, [1, 2, 3])
  const online = async (line: string, input = '') => {
    const { code, out, err } = await caskade([...line.split(' '), '--url', url(0)], { input })
    expect(code, err).toBe(0)
    return out
  }
  await online('replicas --wait')
  await online('bucket put cart: --kind multi-master --rule siblings --owners 1')
  await online('import -', records.map((record) => `${JSON.stringify(record)}\n`).join(''))
  await online('del cart:text0')
  const all = sortedLines(await online('export'))
  expect(all).toHaveLength(records.length - 1)

  const [data, file] = [dataDir(2), `${dataDir(2)}.ndjson`]
  const offline = (...args: string[]) => caskade(['export', ...args, '--data-dir', data])
  expect(await offline(file)).toMatchObject({ code: 5 })
  expect(existsSync(`${file}.part`)).toBe(false)
  await third.halt()
  const own = await offline()
  expect(own).toMatchObject({ code: 0, err: expect.stringContaining("only this node's multi-master records") })
  expect(JSON.parse(own.out.split('\n')[0]!).buckets).toMatchObject([{ prefix: 'cart:', n: 1, rule: 'siblings' }])
  expect(JSON.parse((await offline('--format', 'json')).out)).toHaveLength(own.out.split('\n').length - 1)
  const ownLines = sortedLines(own.out)
  expect(all).toEqual(expect.arrayContaining(ownLines))
  expect(sortedLines((await offline('--prefix', 'cart:j')).out)).toEqual(
    ownLines.filter((line) => line.includes('json')),
  )
  expect(JSON.parse((await offline('--limit', '2', '--format', 'json')).out)).toHaveLength(2)
  for (const flags of [
    ['--format', 'rdb'],
    ['--url', url(0)],
  ])
    expect(await offline(...flags)).toMatchObject({ code: 2 })
  expect(await caskade(['export', '--data-dir', file])).toMatchObject({ code: 1, out: '' })

  await vi.waitFor(() => online('node give-up 3 --accept-loss'), pollOptions)
  await expect(start(2)).rejects.toThrow('caskade export FILE --data-dir DIR')
  rmSync(join(data, 'cluster/node/CURRENT'))
  await start(2)
  await vi.waitFor(
    async () => expect(await online('status')).toContain(`may lack in ${join(data, 'lost/member')}`),
    pollOptions,
  )
  expect(sortedLines(await online('export'))).toEqual(all.filter((line) => !ownLines.includes(line)))

  const commands = runbook
    .split('### Multi-master records')[1]!
    .split('###')[0]!
    .match(/(?<=^caskade ).*/gm)!
  const codes: unknown[] = []
  for (const command of commands) {
    const adapt = (word: string) =>
      word.replace('buckets.ndjson', file).replace('DATA', data).replace('http://127.0.0.1:7380', url(0))
    codes.push((await caskade(command.split(' ').map(adapt))).code)
  }
  expect(codes).toEqual([4, 0])
  expect(sortedLines(await online('export'))).toEqual(all)
  rmSync(join(data, 'lost'), { recursive: true })
  await vi.waitFor(async () => expect(await online('status')).not.toContain('saved records'), pollOptions)
})
