import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { TargetNode } from '@caskade/server/verify'

const loadgen = join(
  dirname(createRequire(import.meta.url).resolve('@caskade/loadgen/package.json')),
  'dist/bin/loadgen.js',
)

/** Its exit code after a signal, if all answers were right. */
const interrupted = 130

function run(args: string, state: string, nodes: readonly TargetNode[]) {
  const targets = nodes.flatMap(({ resp }) => ['--target', `${resp.host}:${resp.port}`])
  const all = [loadgen, ...args.split(' '), ...targets, '--state', state]
  return promisify(execFile)(process.execPath, all, { maxBuffer: Number.POSITIVE_INFINITY })
}

const failure = (action: string) => (error: unknown) => {
  const { stdout, stderr } = error as Record<string, string>
  throw new Error(`the load generator has failed to ${action} its records:\n${`${stdout}${stderr}`.slice(-4000)}`)
}

/** Records that the load generator writes, and checks in the end. It remembers which writes were acknowledged. */
export class GeneratedRecords {
  readonly #args: string
  readonly #state: string

  private constructor(name: string, count: number, valueBytes: number, directory: string) {
    this.#args = `--key-prefix ${name}: --records ${count} --value-bytes ${valueBytes}`
    this.#state = join(directory, `${name}.state`)
  }

  static async write(name: string, count: number, valueBytes: number, node: TargetNode, directory: string) {
    const records = new GeneratedRecords(name, count, valueBytes, directory)
    await run(`${records.#args} --verify --phase load -c 4 -P 64`, records.#state, [node]).catch(failure('write'))
    return records
  }

  /**
   * Reads and writes them (70:30) at a fixed rate. Resolves when that has begun. The returned function ends it, and throws
   * if an answer was wrong.
   */
  async use(rate: number, nodes: readonly TargetNode[]): Promise<() => Promise<void>> {
    const load = `--phase run -w mix-70-30 --rate ${rate} -c ${nodes.length} -P 16 --duration 48h --reconnect 48h`
    const running = run(`${this.#args} --verify ${load}`, this.#state, nodes)
    const kill = () => running.child.kill('SIGKILL')
    process.once('exit', kill)
    const ended = running.catch((error) => error.code === interrupted || failure('use')(error))
    // It does not start unless all nodes answer. Then it prints a line for each second.
    const begun = new Promise<void>((resolve) =>
      running.child.stdout!.on('data', (text: string) => text.includes('p99') && resolve()),
    )
    await Promise.race([begun, ended])
    return async () => {
      running.child.kill('SIGTERM')
      await ended.finally(() => process.off('exit', kill))
    }
  }

  async check(node: TargetNode): Promise<void> {
    await run(`${this.#args} --verify-only -c 4 -P 64`, this.#state, [node]).catch(failure('check'))
  }
}
