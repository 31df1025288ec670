import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, totalmem } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root: string = fileURLToPath(new URL('../../..', import.meta.url))
const directory = join(root, 'bench/results')
/** Saving a result may change it. */
export const sizeFiguresFile = 'apps/server/src/cli/size/size-figures.ts'

export interface Run {
  command: string
  /** `+` after it: there are changes besides results and pages. `unknown`: this is not a clone. */
  commit: string
  date: string
  machine: { cpu: string; cores: number; memoryGiB: number; platform: string; node: string }
}

/** An object that `--json` prints. */
export type Row = Record<string, unknown>
/** By the name of the file. */
export type Results = Record<string, Run & { lines: Row[] }>

function commit(): string {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim()
  try {
    const written = [':!bench/results', ':!*.md', `:!${sizeFiguresFile}`]
    const changed = git('status', '--porcelain', '--untracked-files=no', '--', '.', ...written)
    return git('rev-parse', '--short=12', 'HEAD') + (changed === '' ? '' : '+')
  } catch {
    return 'unknown'
  }
}

export function thisRun(command: string): Run {
  const [cpu, cores, memoryGiB] = [cpus()[0]?.model ?? 'unknown', cpus().length, Math.round(totalmem() / 2 ** 30)]
  const machine = { cpu, cores, memoryGiB, platform: `${process.platform} ${process.arch}`, node: process.version }
  return { command, commit: commit(), date: new Date().toISOString(), machine }
}

export const describeRun = ({ commit, machine: { cpu, cores, memoryGiB, node } }: Run): string =>
  `${cpu}, ${cores} cores, ${memoryGiB} GiB, Node ${node}, commit ${commit}`

/** Returns the path of the file. */
export function saveResult(name: string, run: Run, settings: object, lines: readonly object[]): string {
  const path = join(directory, `${name}.json`)
  const body = lines.map((line) => `    ${JSON.stringify(line)}`).join(',\n')
  writeFileSync(path, `${JSON.stringify({ ...run, settings }, null, 2).slice(0, -2)},\n  "lines": [\n${body}\n  ]\n}\n`)
  return path
}

export function readResults(): Results {
  const read = (file: string) => [basename(file, '.json'), JSON.parse(readFileSync(join(directory, file), 'utf8'))]
  return Object.fromEntries(readdirSync(directory).map(read))
}
