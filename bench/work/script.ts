import { existsSync, readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { SourceMap } from 'node:module'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { executedTokens } from './executed-tokens.js'
import { type FunctionName, type FunctionWork, merged } from './function-work.js'
import { tokensBefore } from './tokens.js'

/** The bundler and the compiler indent everything but the top level. */
const declaration = /^(?:export )?(?:async )?(?:function\*?|class|const|let|var) ([\w$]+)/

/** The bundler appends `$1` and so on to names that several modules declare. */
const withoutSuffix = (name: string): string => name.replace(/\$\d+$/, '')

/** A JavaScript file that a node has loaded. */
export class Script {
  readonly #path: string
  readonly #map: SourceMap | undefined
  readonly #tokensBefore: Int32Array
  /** For each line, its offset and the latest top-level declaration. */
  readonly #lines: { offset: number; owner: string }[] = []

  constructor(path: string, source: string, map?: SourceMap) {
    this.#path = path
    this.#map = map
    this.#tokensBefore = tokensBefore(source)
    let [offset, owner] = [0, '']
    for (const line of source.split('\n')) {
      owner = declaration.exec(line)?.[1] ?? owner
      this.#lines.push({ offset, owner })
      offset += line.length + 1
    }
  }

  /** The functions that have executed any tokens. */
  workOf(functions: readonly Profiler.FunctionCoverage[]): FunctionWork[] {
    return executedTokens(functions, this.#tokensBefore).flatMap((tokens, i) =>
      tokens > 0 ? [{ ...this.#nameOf(functions[i]!), tokens }] : [],
    )
  }

  #nameOf({ functionName, ranges }: Profiler.FunctionCoverage): FunctionName {
    const { startOffset } = ranges[0]!
    const line = this.#lines.findLastIndex(({ offset }) => offset <= startOffset)
    const { offset, owner } = this.#lines[line]!
    const entry = this.#map?.findEntry(line, startOffset - offset)
    const file = basename(entry !== undefined && 'originalSource' in entry ? entry.originalSource : this.#path)
    return { name: withoutSuffix(functionName) || '(anonymous)', owner: withoutSuffix(owner), file }
  }
}

const scripts = new Map<string, Script>()

function scriptAt(url: string): Script {
  if (!scripts.has(url)) {
    const path = fileURLToPath(url)
    const map = existsSync(`${path}.map`) ? new SourceMap(JSON.parse(readFileSync(`${path}.map`, 'utf8'))) : undefined
    scripts.set(url, new Script(path, readFileSync(path, 'utf8'), map))
  }
  return scripts.get(url)!
}

/** The tokens that each function has executed, by the coverage of any number of processes. */
export const workOf = (coverage: readonly Profiler.ScriptCoverage[]): FunctionWork[] =>
  merged(coverage.flatMap(({ url, functions }) => scriptAt(url).workOf(functions)))
