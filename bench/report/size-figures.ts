// The figures of `caskade size`, from the results of a large node and of ten nodes.
import { join } from 'node:path'
import { rounded } from '../runner/turns.js'
import { type Row, root, sizeFiguresFile } from './results.js'

export const sizeFiguresPath: string = join(root, sizeFiguresFile)

type Lines = Record<string, { lines: Row[] }>

function figureOf({ lines }: Lines[string], bench: string, field: string): number {
  const figure = lines.find((row) => row.bench === bench)?.[field]
  if (typeof figure !== 'number') throw new Error(`the result lacks ${field} of ${bench}`)
  return figure
}

/** Only those whose benchmark has a result. */
export function sizeFiguresOf({ steady, 'scale-10': ten }: Lines): Record<string, number> {
  const figures: Record<string, number> = {}
  if (ten !== undefined) {
    for (const pipeline of [1, 16, 64])
      figures[`pipeline${pipeline}Us`] = rounded(figureOf(ten, `scale-all-keys-p${pipeline}`, 'mainUsPerOp'), 1)
    figures.nodeRecords = Math.round((3 * figureOf(ten, 'scale-fill', 'n')) / 10)
  }
  if (steady !== undefined) {
    const few = (field: string): number => figureOf(steady, 'steady-few-keys', field)
    const all = (field: string): number => figureOf(steady, 'steady-mix', field)
    const addedUs = Math.max(0, all('mainUsPerOp') - few('mainUsPerOp'))
    figures.tenfoldUs = rounded(addedUs / Math.log10(all('keys') / few('keys')))
    figures.recordUs = all('threadsUsPerRecord')
  }
  return figures
}

/** `source`: the text at `sizeFiguresPath`. */
export function withSizeFigures(source: string, results: Lines): string {
  const figures = sizeFiguresOf(results)
  return source.replace(/^ {2}(\w+): ([\d.]+),$/gm, (_, name, old) => `  ${name}: ${figures[name] ?? old},`)
}
