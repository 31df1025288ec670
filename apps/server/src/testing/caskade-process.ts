import { PassThrough, Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'
import { main, withCommand } from '../cli/main.js'
import { caskadePath, Program } from './server-process.js'
import { testNode } from './test-node.js'

// This process's environment without the `CASKADE_*` variables of the user who runs the tests.
const environment = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) => !name.startsWith('CASKADE_') || name === 'CASKADE_TEST_CLOSE_GRACE_MS',
  ),
)

export interface CommandResult {
  code: number | null
  out: string
  err: string
}

interface RunOptions {
  env?: Record<string, string>
  input?: string | Buffer
  /** Whether the output streams pretend to be a terminal. Applies only to commands that run in this process. */
  isTerminal?: boolean
  /** The user's answer to a prompt. Setting it makes the input pretend to be a terminal. */
  answer?: string
}

/**
 * Runs `caskade` to completion. The `server` command runs in a child process, and all other commands in this process.
 */
export async function caskade(args: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
  const argv = withCommand(args)
  if (argv[0] === 'server') return startCaskade(argv, options).ended
  const [out, err] = [new PassThrough(), new PassThrough()]
  if (options.isTerminal) for (const stream of [out, err]) Object.assign(stream, { isTTY: true, columns: 200 })
  const written = Promise.all([buffer(out), buffer(err)])
  const input = Readable.from([Buffer.from(options.input ?? options.answer ?? '')])
  if (options.answer !== undefined) Object.assign(input, { isTTY: true })
  const code = await main(argv, { out, err, input }, { ...environment, ...options.env })
  out.end()
  err.end()
  const [outBytes, errBytes] = await written
  return { code, out: outBytes.toString(), err: errBytes.toString() }
}

/** Starts `caskade` in a child process, which is killed after the test. */
export function startCaskade(args: readonly string[], { env }: RunOptions = {}) {
  const unset = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]))
  const program = new Program([process.execPath, caskadePath, ...args], { env: { ...unset, ...environment, ...env } })
  onTestFinished(() => program[Symbol.asyncDispose]())
  const { child } = program
  const [out, err] = [textOf(child.stdout!), textOf(child.stderr!)]
  return {
    program,
    child,
    out,
    ended: program.ended.then((): CommandResult => ({ code: child.exitCode, out: out(), err: err() })),
  }
}

function textOf(stream: Readable): () => string {
  const chunks: Buffer[] = []
  stream.on('data', (chunk: Buffer) => chunks.push(chunk))
  return () => Buffer.concat(chunks).toString()
}

const commandsFor =
  (url: string) =>
  (...argv: string[]) =>
    caskade([...argv, '--url', url])

/**
 * Starts a node in the test's own process, which is much faster than `startServer`, and returns a function that runs
 * CLI commands against it.
 */
export async function nodeWithCommands(start = testNode) {
  const { node, url } = await start()
  return { url, respPort: node.resp.port, caskade: commandsFor(url) }
}

/** Starts a node in its own process, on free ports. Resolves when it is ready. */
export async function startServer(dataDir: string, ...args: string[]) {
  const ports = ['--resp-port', '0', '--http-port', '0', '--peer-port', '0']
  const run = startCaskade(['server', '--data-dir', dataDir, ...ports, ...args])
  await run.program.printed(/Ctrl-C/)
  const seen = run.out()
  const url = /HTTP +(http:\S+)/.exec(seen)![1]!
  const respPort = Number(/Redis +\S+:(\d+)/.exec(seen)![1])
  return { ...run, url, respPort, summary: seen, caskade: commandsFor(url) }
}
