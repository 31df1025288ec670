import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { bucketDifferences } from '@caskade/server/bucket-kinds'
import { expect, test } from 'vitest'
import { readSourceTree } from './tidy/source-tree.js'

const root = fileURLToPath(new URL('../..', import.meta.url))

test("the manual's comparison of the kinds of bucket has the differences that tests allow for", () => {
  const section = /^## What differs for a call\n(.*?)^## /ms.exec(
    readFileSync(`${root}docs/reference/multi-master-calls.md`, 'utf8'),
  )![1]!
  const rows = Array.from(section.matchAll(/^\| (.+?) \| .+? \| (.+) \|$/gm), ([, row, multiMaster]) => [
    row,
    multiMaster!.startsWith('refused'),
  ])
  expect(rows.slice(1)).toEqual(Object.values(bucketDifferences).map((each) => [each.row, 'isRefused' in each]))
})

test('each difference is one that a test meets', () => {
  const tests = readSourceTree(root).filter(({ path }) => /\.test\.ts$|-suite\.ts$/.test(path))
  const isUsed = (name: string) =>
    tests.some(({ text }) => new RegExp(`(differs|[uU]nlessRefused)\\(\\s*(kind, )?'${name}'`).test(text))
  expect(Object.keys(bucketDifferences).filter((name) => !isUsed(name))).toEqual([])
})
