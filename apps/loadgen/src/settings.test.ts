import { expect, test } from 'vitest'
import { loadgenMain } from './loadgen-cli.js'
import { parseCount, parseDuration, parseTarget } from './quantity.js'

const plain = (text: string) => text

async function usage(...argv: string[]): Promise<{ code: number; notes: string }> {
  const notes: string[] = []
  const output = {
    out: plain,
    note: (text: string) => notes.push(text),
    paint: { bold: plain, dim: plain, red: plain, yellow: plain },
  }
  const code = await loadgenMain(argv, output, new AbortController().signal)
  return { code, notes: notes.join('\n') }
}

test.each([
  [['--workload', 'z'], "--workload must be one of a, b, c, d, e, f, mix-70-30, got 'z'"],
  [['--workload', 'e'], "which RESP's SCAN cannot do: use --protocol http"],
  [['--phase', 'walk'], "--phase must be one of both, load, run, got 'walk'"],
  [['--records', '0'], '--records must be a whole number from 1 to'],
  [['--records', 'many'], "got 'many'"],
  [['--duration', '1', '--operations', '5'], 'must not be given together'],
  [['--duration', 'soon'], "--duration must be a time such as 10s, 500ms or 2m, got 'soon'"],
  [['--target', 'localhost'], "--target must be HOST:PORT, got 'localhost'"],
  [['--verify', '--value-bytes', '10'], '--verify needs values of at least 41 bytes'],
  [['--verify-only'], '--verify-only needs --state FILE'],
  [['--phase', 'run', '--verify'], '--phase run --verify needs --state FILE'],
  [['--state', 'x'], 'needs --verify'],
  [['--fail-if', 'p99>10'], 'needs a unit'],
  [['--key-prefix', 'a/b'], '--key-prefix must have at most'],
  [['--hotspot-records', '2'], 'a fraction from 0 to 1'],
  [['--connections', '10K', '--pipeline', '1000'], 'must be at most 1000000'],
  [['--pasword=hunter2'], "unknown option '--pasword'\n"],
  [['--target', 'ada:hunter2@localhost'], "got '…@localhost'"],
  [['--nonsense'], "unknown option '--nonsense'"],
  [['extra'], 'too many arguments'],
])('%j is refused, and the message says why', async (argv, message) => {
  const { code, notes } = await usage(...argv)
  expect(notes).toContain(message)
  expect(code).toBe(2)
})

test('quantities as people write them', () => {
  expect([parseCount('n', '100K', 1), parseCount('n', '1.5m', 1), parseCount('n', '7', 1)]).toEqual([
    100_000, 1_500_000, 7,
  ])
  expect(() => parseCount('n', '1.0005K', 1)).toThrow()
  expect([parseDuration('d', '10'), parseDuration('d', '500ms'), parseDuration('d', '2m')]).toEqual([
    10_000, 500, 120_000,
  ])
  expect([parseTarget('[::1]:80'), parseTarget(':81'), parseTarget('db.example:82')]).toEqual([
    { host: '::1', port: 80 },
    { host: '127.0.0.1', port: 81 },
    { host: 'db.example', port: 82 },
  ])
})
