import { RespClient } from '@caskade/loadgen/testing'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import type { BucketKind } from '@caskade/server/bucket-kinds'
import { expect, onTestFinished } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

export interface PageNode {
  node: Node
  url: string
  put(key: string, body: string): Promise<Response>
  get(key: string): Promise<string>
  /** Runs a Redis command, and returns the raw reply. */
  redis(...words: string[]): Promise<string>
  putBucket(prefix: string, settings: object): Promise<void>
  /** Stores the value 1 under each key. */
  fill(keys: readonly string[]): Promise<void>
}

/** A node with a bucket is a cluster, which needs a secret before it can have users. */
export const configOf = ({ name }: BucketKind): Partial<NodeConfig> =>
  name === 'strong'
    ? {}
    : { defaultBucket: name, partitions: 4, clusterSecret: { secrets: ['only the nodes of this test know it'] } }

/** Starts a single node whose default bucket has this kind, until the end of the test. */
export async function start(kind: BucketKind, config: Partial<NodeConfig> = {}): Promise<PageNode> {
  const directory = new TemporaryDirectory()
  const ports = { respPort: 0, httpPort: 0, peerPort: 0 }
  const node = await startNode({ dataDir: directory.path, ...ports, ...configOf(kind), ...config })
  onTestFinished(() => node.close().then(() => directory[Symbol.dispose]()))
  const url = `http://127.0.0.1:${node.http.port}`
  const put = (key: string, body: string) =>
    fetch(`${url}/api/v1/kv/${key}`, { method: 'PUT', body, headers: { 'content-type': 'application/json' } })
  async function redis(...words: string[]): Promise<string> {
    const client = await RespClient.connect(node.resp.port)
    return client.call(...words).finally(() => client.close())
  }
  return {
    node,
    redis,
    url,
    put,
    get: async (key) => (await fetch(`${url}/api/v1/kv/${key}`)).text(),
    async putBucket(prefix, settings) {
      const response = await put(`../buckets/${encodeURIComponent(prefix)}`, JSON.stringify(settings))
      expect(response.status, await response.text()).toBe(200)
    },
    async fill(keys) {
      expect(await redis('MSET', ...keys.flatMap((key) => [key, '1']))).toBe('+OK\r\n')
    },
  }
}
