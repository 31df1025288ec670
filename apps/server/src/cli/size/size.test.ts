import { expect, test } from 'vitest'
import { caskade } from '../../testing/caskade-process.js'
import { measured } from './size-figures.js'

const size = (flags: string) => caskade(`size --keys 1000 --ops 1000 ${flags}`.trim().split(' '))

test.each([
  ['', 'Redis pipelines of 16 commands, sent to the leaders of their keys'],
  ['--batch 1 --routing any', 'Redis commands without a pipeline, sent to any node'],
  ['--protocol http', 'HTTP requests for single keys, sent to any node'],
  ['--protocol http --batch 100 --replicas 5', 'HTTP batches of 100 keys with ?atomic=false, sent to any node'],
  ['--protocol http --pipeline 8 --routing leaders', 'HTTP batches of 8 keys with ?atomic=false, sent to the leaders'],
])('size %s says what it assumes', async (flags, assumption) => {
  expect(await size(flags)).toMatchObject({ code: 0, out: expect.stringContaining(`It assumes ${assumption}`) })
})

test('it says what less memory serves, unless the data is small', async () => {
  const large = 'size --keys 1000000000 --ops 1234 --machine-count 10'.split(' ')
  expect((await caskade(large)).out).toMatch(
    /in 4 KiB blocks:\n\n18\.6 GiB {3}1,200 \(.+iB\) for uniform keys, 1,200 \(.+iB\) for Zipfian ones\n9\.3 GiB .+\n\nThis/,
  )
  expect(JSON.parse((await caskade([...large, '-o', 'json'])).out).lessMemory).toHaveLength(2)
  expect((await size('')).out).not.toContain('less memory')
})

test('--batch is another name for --pipeline, and must not contradict it', async () => {
  expect(await size('--batch 64 -o json')).toEqual(await size('--pipeline 64 -o json'))
  expect(await size('--batch 64 --pipeline 2')).toMatchObject({ code: 2, err: expect.stringContaining('only one') })
})

test('the estimate follows the protocol and the kind of bucket', async () => {
  const us = async (flags: string): Promise<number> => JSON.parse((await size(`${flags} -o json`)).out).cpuUsPerOp
  expect(await us('--protocol http')).toBeGreaterThan(await us('--batch 1 --routing any'))
  expect(await us('--protocol http --kind multi-master')).toBeGreaterThan(await us('--batch 1 --kind multi-master'))
})

test('requests at any node get a hint at clients that know the slots', async () => {
  const { cpuUsPerOp } = JSON.parse((await size('--machine-count 60 -o json')).out)
  expect((await size('--machine-count 60 --routing any')).out).toContain(
    'On 60 nodes, 98.3 % of the keys are forwarded. Forwarding costs CPU time per message, and the more nodes there are, the fewer keys share a message.\n' +
      `With clients or a proxy that know the slots (--routing leaders), an operation takes ${cpuUsPerOp} µs.`,
  )
  for (const flags of ['--machine-count 60', '--routing any --replicas 1'])
    expect((await size(flags)).out).not.toContain('forwarded')
})

test('--hottest-share says what the key costs', async () => {
  const flags = '--machine-count 60 --hottest-share 0.1'
  const share = 1 / (0.9 + 6 * measured.hotKeyTimes)
  expect((await size(flags)).out).toContain(
    `One key gets 10 % of the operations, so these nodes reach ${(100 * share).toPrecision(3)} % of their rate`,
  )
  expect(JSON.parse((await size(`${flags} -o json`)).out)).toMatchObject({
    hottestShare: 0.1,
    uniformRateShare: expect.closeTo(share),
  })
  expect((await size('')).out).toContain('It assumes that no key is hot.')
})

test.each(['', ' --machine-count 10'])('a key that is too hot for one node is named as the reason%s', async (flags) => {
  expect(await caskade(`size --keys 1000 --ops 1000000 --hottest-share 0.3${flags}`.split(' '))).toMatchObject({
    code: 1,
    err: expect.stringMatching(/the hottest key gets 300,000 operations a second, and its leader serves about [\d,]+ /),
  })
  expect(await caskade(`size --keys 1000 --ops 1000000000 --hottest-share 0.3${flags}`.split(' '))).toMatchObject({
    code: 1,
    err: expect.stringMatching(/are not enough for this, with [^:]+$/),
  })
})

test.each([
  ['4.2', 'must be a fraction from 0 to 1, got 4.2: write 0.05'],
  ['5%', 'must be a number, got "5%"'],
  ['-0.1', 'must be a number, got "-0.1"'],
])('--hottest-share=%s is rejected', async (share, message) => {
  expect(await size(`--hottest-share=${share}`)).toMatchObject({
    code: 2,
    err: expect.stringContaining(`--hottest-share ${message}`),
  })
})
