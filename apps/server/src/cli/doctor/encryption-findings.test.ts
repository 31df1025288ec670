import { expect, test } from 'vitest'
import type { Checkup } from '../../admin/checkup.js'
import { encryptionFindings } from './encryption-findings.js'

const findingsOf = (...nodes: (boolean | undefined)[]) =>
  Array.from(
    encryptionFindings(nodes.map((isEncrypted, i) => ({ node: i + 1, isEncrypted }) as Checkup)),
    ({ text }) => text,
  )

test('warns only if some nodes encrypt their files and others do not; a node of an earlier release does not tell', () => {
  expect([findingsOf(true, true), findingsOf(false, undefined)]).toEqual([[], []])
  expect(findingsOf(true, undefined, true)).toEqual([
    'The files of node 2 are not encrypted, but the files of the other nodes are.',
  ])
})
