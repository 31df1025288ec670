import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { ExactNumber, parseJson, sortableDecimal, stringifyJson } from './json-numbers.js'

const exact = (text: string): [string, ExactNumber] => [text, new ExactNumber(text)]

test.each<[string, unknown]>([
  ['9007199254740992', 2 ** 53],
  ['9007199254740993', 9007199254740993n],
  ['-9007199254740993', -9007199254740993n],
  ['1541815603606036500', 1541815603606036500],
  ['9223372036854775808', 2n ** 63n],
  ['1000000000000000000000', 10n ** 21n],
  ['1e+21', 1e21],
  ['1.7976931348623157E308', Number.MAX_VALUE],
  ['4.9e-324', Number.MIN_VALUE],
  ['0e999', 0],
  ['1.50000000000000000000', 1.5],
  ['0.10000000000000001', 0.1],
  ['-0.10000000000000001', -0.1],
  exact('0.100000000000000006'),
  exact('1.0000000000000001'),
  exact('123456789.123456789'),
  exact('9007199254740993.0'),
  exact('1e400'),
  exact('-1E-400'),
  exact('3e-324'),
])('%s is read exactly, at every offset', (text, value) => {
  for (let padding = 0; padding < 12; padding++)
    for (const [before, after] of [
      ['', ''],
      ['[', ']'],
      ['[1,', ']'],
      ['[12345678,\n', ']'],
      ['{"e":', '}'],
    ]) {
      const bytes = Buffer.from(`9${' '.repeat(padding)}${before}${text}${after}9`)
      const parsed = parseJson(bytes, 1, bytes.length - 1)
      const found = before === '' ? parsed : Object.values(parsed!).at(-1)
      expect([typeof found, String(found)]).toEqual([typeof value, String(value)])
    }
})

test('all doubles and long integers come back as they were written', async () => {
  const long = fc.bigInt().filter((each) => String(Number(each)) !== String(each))
  const numbers = fc.array(
    fc.oneof(
      fc.double({ noNaN: true, noDefaultInfinity: true }).map((each) => each + 0),
      long,
    ),
  )
  await fc.assert(fc.property(numbers, (all) => void expect(parseJson(Buffer.from(stringifyJson(all)))).toEqual(all)))
})

test('digits in a string stay a string, and a toJSON of BigInt has no effect', () => {
  const json = '{"a":": 12345678901234567890","b":12345678901234567890,"c":0.12345678901234567890123}'
  Object.assign(BigInt.prototype, { toJSON: () => 'text' })
  onTestFinished(() => void Reflect.deleteProperty(BigInt.prototype, 'toJSON'))
  expect(stringifyJson(parseJson(Buffer.from(json)))).toBe(json)
})

test('decimals sort like their numbers', () => {
  const ordered = ['-1e400', '-20', '-2', '-1.55', '-1.5', '-1e-400', '0', '1e-400', '0.09', '0.1', '1.5', '1.55', '10']
  expect(ordered.map(sortableDecimal).sort()).toEqual(ordered.map(sortableDecimal))
  expect(new Set(ordered.map(sortableDecimal)).size).toBe(ordered.length)
  expect(['-0.0', '0.150e+1', '15E-1'].map(sortableDecimal)).toEqual(['0', '1.5', '1.5'].map(sortableDecimal))
})

test('an ExactNumber computes like a number, and takes only a JSON number', () => {
  const number = new ExactNumber('2.50000000000000000001')
  expect([2 * +number, `${number}`, number.toString(2)]).toEqual([5, '2.50000000000000000001', '10.1'])
  for (const text of ['', '1,2', ' 1', '01', '.5', 'NaN', 5])
    expect(() => new ExactNumber(text as string)).toThrow(TypeError)
})
