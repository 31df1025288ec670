import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { caskadePath } from '@caskade/server/processes'
import xterm, { type Terminal } from '@xterm/headless'

/** `script` of util-linux gives a command a terminal. */
export const hasScript = spawnSync('script', ['--version']).status === 0

export interface WatchTerminal extends AsyncDisposable {
  terminal: Terminal
  text(): string
  /** Presses q, and resolves to the exit code. */
  quit(): Promise<number>
}

/** Runs `caskade status --watch` in a terminal emulator. */
export function watchInTerminal(url: string, cols: number, rows: number): WatchTerminal {
  const terminal = new xterm.Terminal({ cols, rows, allowProposedApi: true })
  const command = `stty cols ${cols} rows ${rows}; exec '${process.execPath}' '${caskadePath}' status --watch --url ${url}`
  const child = spawn('script', ['-qec', command, '/dev/null'], {
    env: { PATH: process.env.PATH, TERM: 'xterm-256color' },
  })
  child.stdout.on('data', (bytes) => terminal.write(bytes))
  const ended = once(child, 'close')
  const quit = async () => {
    if (child.exitCode === null) child.stdin.write('q')
    return (await ended)[0]
  }
  return {
    terminal,
    text: () =>
      Array.from({ length: rows }, (_, y) => terminal.buffer.active.getLine(y)!.translateToString(true)).join('\n'),
    quit,
    [Symbol.asyncDispose]: quit,
  }
}
