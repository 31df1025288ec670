import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'

interface Option<Value> {
  /** What follows the flag in the help, such as `N`. Empty: it takes no value. */
  takes: string
  initial: Value
  help: string
  /** Throws what it expects. */
  parse(text: string): Value
}

/** The option `warmUp` has the flag `--warm-up`. */
export type Options = Record<string, Option<unknown>>
export type ValuesOf<Some extends Options> = { [Name in keyof Some]: Some[Name]['initial'] }

function checked<Value>(value: Value, isValid: boolean, expected: string): Value {
  if (!isValid) throw new Error(expected)
  return value
}

function countOf(text: string, min: number, max: number): number {
  const isValid = text !== '' && Number.isInteger(+text) && +text >= min && +text <= max
  return checked(+text, isValid, `a whole number from ${min}${max === Infinity ? '' : ` to ${max}`}`)
}

const nameOf = <Name extends string>(text: string, all: readonly Name[]): Name =>
  checked(text as Name, all.includes(text as Name), all.join(' or '))

function make<Value>(takes: string, initial: Value, help: string, parse: (text: string) => Value): Option<Value> {
  return { takes, initial, help, parse }
}

export const option = {
  flag: (help: string, initial = false): Option<boolean> => make('', initial, help, () => true),
  text: (initial: string, help: string): Option<string> => make('TEXT', initial, help, String),
  count: (initial: number, help: string, min = 1, max = Infinity): Option<number> =>
    make('N', initial, help, (text) => countOf(text, min, max)),
  counts: (initial: number[], help: string, min = 1, max = Infinity): Option<number[]> =>
    make('N,N', initial, help, (text) => text.split(',').map((each) => countOf(each, min, max))),
  amount: (initial: number, help: string): Option<number> =>
    make('N', initial, help, (text) => checked(+text, +text > 0, 'a number above 0')),
  amountOrZero: (initial: number, help: string): Option<number> =>
    make('N', initial, help, (text) => checked(+text, +text >= 0, 'a number from 0')),
  oneOf: <Name extends string>(all: readonly Name[], help: string): Option<Name | undefined> =>
    make('NAME', undefined, `${help}: ${all.join(', ')}`, (text) => nameOf(text, all)),
  someOf: <Name extends string>(all: Name[], help: string): Option<Name[]> =>
    make('LIST', all, help, (text) => text.split(',').map((each) => nameOf(each, all))),
  checkout: (help: string): Option<string | undefined> =>
    make('DIRECTORY', undefined, `a built checkout of another release, ${help}`, (text) => {
      const path = resolve(process.env.INIT_CWD ?? '', text)
      return checked(path, existsSync(join(path, 'apps/server/dist/index.js')), 'a checkout after `npm run build`')
    }),
}

const flagOf = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)

export function parseOptions<Some extends Options>(options: Some, args: string[]): ValuesOf<Some> {
  const all = Object.entries(options)
  const types = all.map(([name, { takes }]) => [flagOf(name), { type: takes === '' ? 'boolean' : 'string' }] as const)
  const { values } = parseArgs({ args, options: Object.fromEntries(types) })
  const parsed = all.map(([name, { initial, parse }]) => {
    const text = values[flagOf(name)]
    try {
      return [name, text === undefined ? initial : parse(String(text))]
    } catch (error) {
      throw new Error(`--${flagOf(name)} takes ${(error as Error).message}, not "${text}"`)
    }
  })
  return Object.fromEntries(parsed)
}

export const helpOf = (options: Options): string[] =>
  Object.entries(options).map(
    ([name, { takes, initial, help }]) =>
      `  --${`${flagOf(name)} ${takes}`.padEnd(20)}${help}${initial ? ` (default ${initial})` : ''}`,
  )
