import { expect, test } from 'vitest'
import { recordOf, recordText } from '../../testing/test-records.js'
import { purgedValues, withoutPurgedValues } from './purged-values.js'

const optional = (record: string | undefined) => (record === undefined ? undefined : recordOf(record))
const [x, xy] = ['A1 | A1=x@5', 'A1 B1 | A1=x@5 B1=y@20']

test.each([
  ['A1 | A1=x@10', undefined, 99, 'x'],
  ['A1 | A1=x@11', undefined, 99, ''],
  ['A1 | A1-@5', undefined, 99, ''],
  [x, x, 99, ''],
  [x, 'A2 | A2=y@20', 99, ''],
  [x, 'B1 | B1=y@20', 99, 'x'],
  ['A1 B1 | A1=x@5 B1=y@6', undefined, 99, 'xy'],
  ['A1 B1 | A1=x@5 B1=y@6', 'B1 | B1=y@6', 99, 'x'],
  ['A1 B1 | A1=x@11 B1=y@6', undefined, 99, 'y'],
  [xy, x, 99, ''],
  ['A1 | A1=x@5~10', undefined, 99, ''],
  ['A1 | A1=x@5~11', undefined, 99, 'x'],
  ['A1 | A1=x@5~9', undefined, 9, ''],
  ['A1 | A1=x@5~9', undefined, 8, 'x'],
])(
  'of %s, a replica with %s that is repaired through 10 has purged, at the time %d: %j',
  (record, own, wallMs, values) => {
    expect(purgedValues(recordOf(record), optional(own), 10, wallMs).reduce((all, { value }) => all + value, '')).toBe(
      values,
    )
  },
)

test.each<[string, string, [string | undefined, number][], string | undefined]>([
  ['keeps a value that nobody has purged', x, [[undefined, 4]], x],
  ['leaves out a value that the only other replica has purged', x, [[undefined, 5]], undefined],
  ['keeps the other siblings and the history', xy, [[undefined, 5]], 'A1 B1 | B1=y@20'],
  [
    'keeps a value that more replicas have than have purged it',
    x,
    [
      [undefined, 5],
      [xy, 5],
    ],
    x,
  ],
  [
    'leaves out a value that two replicas have and two have purged',
    x,
    [
      [undefined, 5],
      [x, 0],
      ['B1 | B1=y@20', 5],
    ],
    undefined,
  ],
])('a read %s', (_, text, others, expected) => {
  const record = recordOf(text)
  const all = [
    { record, repairedMs: 0 },
    ...others.map(([each, repairedMs]) => ({ record: optional(each), repairedMs })),
  ]
  const left = withoutPurgedValues(record, all, 99)
  expect([recordText(left), left === record]).toEqual([expected, expected === text])
})
