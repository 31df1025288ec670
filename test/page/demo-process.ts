import { freePorts } from '@caskade/loadgen/testing'
import type { BucketKind } from '@caskade/server/bucket-kinds'
import { caskadePath, Program } from '@caskade/server/processes'

export interface Demo extends AsyncDisposable {
  /** Of the first node. */
  url: string
  respPort: number
}

/** Runs `caskade demo`. Resolves when its nodes have joined; they are still getting their copies. */
export async function startDemo(
  defaultBucket: BucketKind['name'],
  ports?: [resp: number, http: number, peer: number],
): Promise<Demo> {
  const [resp, http, peer] = ports ?? (await freePorts(3))
  const flags = Object.entries({ resp, http, peer }).map(([name, port]) => `--${name}-port=${port}`)
  const demo = new Program([process.execPath, caskadePath, 'demo', `--default-bucket=${defaultBucket}`, ...flags])
  const { output } = await demo.printed(/Ctrl-C/)
  return {
    url: /Open (\S+) in a browser/.exec(output)![1]!,
    respPort: Number(/redis-cli -p (\d+)/.exec(output)![1]),
    async [Symbol.asyncDispose]() {
      await demo.signal('SIGTERM')
    },
  }
}
