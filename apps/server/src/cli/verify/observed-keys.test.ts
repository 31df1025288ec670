import { expect, test } from 'vitest'
import type { CommandResponse } from './key-commands.js'
import { ObservedKeys } from './observed-keys.js'

/** Increments a counter once per given response, and returns the violations found. */
async function violationsOf(...responses: (number | CommandResponse)[]) {
  const observed = new ObservedKeys(async () => {
    const response = responses.shift()!
    return { node: 1, responses: [typeof response === 'number' ? { result: response } : response] }
  })
  while (responses.length > 0) await observed.send([{ key: 'k', command: { kind: 'increment', by: 1 } }], [])
  return (await observed.check([])).violations
}

const from = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, i) => first + i)

test('a lost write is found wherever it is in a long history', async () => {
  expect(await violationsOf(...from(1, 70))).toEqual([])
  for (const lost of from(1, 70)) expect(await violationsOf(...from(1, lost), ...from(lost, 70))).toHaveLength(1)
})

test('an uncertain write may happen much later, but only once, and a refused one never', async () => {
  expect(await violationsOf('uncertain', ...from(1, 70), 72)).toEqual([])
  expect(await violationsOf('uncertain', ...from(2, 70), 72)).toHaveLength(1)
  expect(await violationsOf('refused', ...from(1, 70), 72)).toHaveLength(1)
})

test('an unexpected error is a violation', async () => {
  expect(await violationsOf({ wrongReply: '-ERR no' })).toEqual(['increment k has the reply "-ERR no"'])
})
