import { basename } from 'node:path'
import { methodOf, writePages } from '../report/pages.js'
import { describeRun, saveResult, thisRun } from '../report/results.js'
import { helpOf, type Options, option, parseOptions, type ValuesOf } from './options.js'
import { textTables } from './text-tables.js'

export interface Bench<Values> {
  options: Values & { readonly save: boolean }
  /** Prints rows of the result: as JSON at once, or as tables when the process ends. */
  report(...rows: object[]): void
  /** Tells a person what is measured now. */
  progress(text: string): void
  /** With `--save`, stores the rows so far. A variant measures something else, and so has a result of its own. */
  save(settings: object, variant?: string | false): void
  /** Ends the process as for a wrong option. */
  refuse(reason: string): never
}

/** Reads the command line of a benchmark. Ends the process after `--help`, and with code 2 after a wrong option. */
export function startBench<Own extends Options>(name: string, own: Own): Bench<ValuesOf<Own>> {
  const [command, args] = [`npm run -s bench -- ${name}`, process.argv.slice(2)]
  const all: Options = {
    ...own,
    json: own.json ?? option.flag('one JSON object per line instead of tables'),
    save: option.flag('replaces the result in bench/results, and its figures in the docs'),
  }
  function refuse(reason: string): never {
    console.error(`${reason}. See \`${command} --help\`.`)
    process.exit(2)
  }
  if (args.includes('--help')) {
    console.log([`${command} [options]`, '', methodOf(name), '', ...helpOf(all)].join('\n'))
    process.exit(0)
  }
  let options: ValuesOf<Options>
  try {
    options = parseOptions(all, args)
  } catch (error) {
    refuse((error as Error).message)
  }
  // Of a directory only the name is saved: its path means nothing elsewhere.
  const shown = args.map((arg, i) => (/^--(against|checkout|keep)$/.test(args[i - 1] ?? '') ? basename(arg) : arg))
  const run = thisRun([command, ...shown].join(' '))
  const lines: object[] = []
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  process.on('exit', () => {
    if (!options.json && lines.length > 0) console.log(`${describeRun(run)}\n\n${textTables(lines)}`)
  })
  return {
    options: options as Bench<ValuesOf<Own>>['options'],
    refuse,
    report(...rows) {
      lines.push(...rows)
      if (options.json) for (const row of rows) console.log(JSON.stringify(row))
    },
    progress(text) {
      if (!options.json) console.error(text)
    },
    save(settings, variant) {
      if (!options.save) return
      console.error(`saved ${saveResult(variant ? `${name}-${variant}` : name, run, settings, lines)}`)
      writePages()
    },
  }
}
