import { readFileSync } from 'node:fs'
import { type CopyMethod, copyRules } from '@caskade/engine/internal'
import { expect, test } from 'vitest'

const rowNames: Record<CopyMethod, string> = {
  inPlace: 'key rewrite',
  checkpoint: 'checkpoint()',
  stoppedMember: 'stopped member',
  cluster: 'backup` of a cluster',
  toLsm: '--store lsm',
  toBitcask: '--store bitcask',
  targetToDirectory: 'restored to `--data-dir`',
  targetToServer: 'restored to `--url`',
  export: 'caskade export',
}

test('the docs say what each copy keeps as copy.ts does', () => {
  const page = readFileSync(new URL('../../../docs/reference/backup-contents.md', import.meta.url), 'utf8')
  const table = /## Which copy keeps what\n.*?\n(\|.*?)\n\n/s.exec(page)![1]!
  const [head, , ...rows] = table.split('\n').map((line) => line.slice(2, -2).split(' | '))
  expect(rows.map((cells) => Object.fromEntries(cells.map((cell, i) => [head![i], cell])))).toEqual(
    Object.entries(copyRules).map(([method, fates]) => ({
      copy: expect.stringContaining(rowNames[method as CopyMethod]),
      ...fates,
    })),
  )
})
