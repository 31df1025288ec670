import { loadgenMain } from '../loadgen-cli.js'

const plain = (text: string) => text

export interface TestRun {
  code: number
  out: string
  notes: string
  /** The result lines of `--json`. */
  // biome-ignore lint/suspicious/noExplicitAny: result lines are read field by field
  results: Record<string, any>[]
}

/** Runs the load generator in this process, with `--json --quiet` and no warm-up. */
export function runForTest(port: number, argv: readonly (string | number)[], signal?: AbortSignal): Promise<TestRun> {
  return runWithArgs(port, ['--json', '--quiet', '--warmup', '0', ...argv], signal)
}

/** Runs the load generator in this process against a loopback port, and captures its output. */
export async function runWithArgs(
  port: number,
  argv: readonly (string | number)[],
  signal: AbortSignal = new AbortController().signal,
): Promise<TestRun> {
  const out: string[] = []
  const notes: string[] = []
  const code = await loadgenMain(
    ['--target', `127.0.0.1:${port}`, ...argv.map(String)],
    {
      out: (text) => out.push(text),
      note: (text) => notes.push(text),
      paint: { bold: plain, dim: plain, red: plain, yellow: plain },
    },
    signal,
  )
  const results = out.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line))
  return { code, out: out.join('\n'), notes: notes.join('\n'), results }
}
