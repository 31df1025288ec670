import type { Profiler } from 'node:inspector'
import { expect, test } from 'vitest'
import { labelOf, merged } from './function-work.js'
import { Script } from './script.js'

test('functions are named with their top-level declaration, without the suffixes of the bundler', () => {
  const [method, first, second] = ['of(key) { return key }', '(a) => a', '(b) => b + 1']
  const plain = `function find$2() {\n\treturn [${first}, ${second}]\n}`
  const source = `var Table$1 = class {\n\t${method}\n\tunused() {}\n};\n${plain}`
  const covered = (functionName: string, text: string, count: number): Profiler.FunctionCoverage => {
    const startOffset = source.indexOf(text)
    return {
      functionName,
      isBlockCoverage: true,
      ranges: [{ startOffset, endOffset: startOffset + text.length, count }],
    }
  }
  const work = new Script('/bundle/table.js', source).workOf([
    covered('of', method, 10),
    covered('unused', 'unused() {}', 0),
    covered('find$2', plain, 1),
    covered('', first, 2),
    covered('', second, 3),
  ])
  expect(merged(work).map((each) => [labelOf(each), each.tokens])).toEqual([
    ['Table.of (table.js)', 10 * 4],
    ['find.(anonymous) (table.js)', 2 * 3 + 3 * 5],
    ['find (table.js)', 4],
  ])
})
