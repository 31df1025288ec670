import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { freePorts } from '@caskade/loadgen/testing'
import { caskadePath } from '../server-process.js'

export interface Demo extends AsyncDisposable {
  /** Of the first node. */
  url: string
  respPort: number
}

/** Runs `caskade demo`. Resolves when its nodes have joined; they are still getting their copies. */
export async function startDemo(ports?: [resp: number, http: number, peer: number]): Promise<Demo> {
  const [resp, http, peer] = ports ?? (await freePorts(3))
  const flags = Object.entries({ resp, http, peer }).map(([name, port]) => `--${name}-port=${port}`)
  const child = spawn(process.execPath, [caskadePath, 'demo', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(child, 'close')
  let output = ''
  while (!output.includes('Ctrl-C')) output += (await once(child.stdout, 'data'))[0]
  return {
    url: /Open (\S+) in a browser/.exec(output)![1]!,
    respPort: Number(/redis-cli -p (\d+)/.exec(output)![1]),
    async [Symbol.asyncDispose]() {
      child.kill()
      await ended
    },
  }
}
