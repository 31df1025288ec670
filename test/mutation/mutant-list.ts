import { readFileSync } from 'node:fs'
import { SourceMap, type SourceMapping } from 'node:module'
import { join } from 'node:path'
import type { Location, Position } from '@stryker-mutator/api/core'
import type { Logger } from '@stryker-mutator/api/logging'
import { Instrumenter } from '@stryker-mutator/instrumenter'
import type { Targets } from './mutation-targets.js'
import { mutantId } from './stryker-job.js'

/** One mutant of a compiled file, with its place in the source. */
export interface Mutant {
  readonly id: string
  /** Path of the compiled file from the root. */
  readonly compiled: string
  /** The replaced code in the compiled file. Lines and columns count from 0. */
  readonly location: Location
  /** Path of the source file from the root. */
  readonly file: string
  /** The source line on which the replaced code begins, counted from 1. */
  readonly line: number
  readonly original: string
  readonly replacement: string
}

const silentLogger = new Proxy({}, { get: () => () => false }) as Logger
/** Stryker lists ignored mutants without generating their code, which is much faster. */
const listOnly = {
  plugins: null,
  legacyDecorators: false,
  excludedMutations: [],
  ignorers: [{ shouldIgnore: () => 'only listed' }],
}

/** Lists Stryker's mutants of the targets. Tests run as compiled, so these are mutants of the compiled files. */
export async function listMutants(root: string, targets: Targets): Promise<Mutant[]> {
  const instrumenter = new Instrumenter(silentLogger)
  const all: Mutant[] = []
  for (const file of [...targets.keys()].sort()) {
    const compiled = file.replace('/src/', '/dist/').replace(/ts$/, 'js')
    const content = readFileSync(join(root, compiled), 'utf8')
    const lines = content.split('\n')
    const map = new SourceMap(JSON.parse(readFileSync(join(root, `${compiled}.map`), 'utf8')))
    const sourceLine = ({ line, column }: Position): number =>
      (map.findEntry(line, column) as SourceMapping).originalLine + 1
    const { mutants } = await instrumenter.instrument([{ name: compiled, content, mutate: true }], listOnly)
    for (const { location, replacement, mutatorName } of mutants) {
      const line = sourceLine(location.start)
      // A changed line does not make the blocks around it new.
      const lastLine = mutatorName === 'BlockStatement' ? line : Math.max(line, sourceLine(location.end))
      if (!targets.get(file)!.some(([first, last]) => first <= lastLine && line <= last)) continue
      const id = mutantId(compiled, location, replacement)
      all.push({ id, compiled, location, file, line, original: textAt(lines, location), replacement })
    }
  }
  return all
}

function textAt(lines: readonly string[], { start, end }: Location): string {
  const before = [...lines.slice(start.line, end.line), lines[end.line]!.slice(0, end.column)]
  return before.join('\n').slice(start.column)
}
