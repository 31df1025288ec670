import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { freePorts } from '@caskade/loadgen/testing'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import { open } from 'caskade'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { pollOptions } from '../operations/machines.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { makeCertificates } from './certificates.js'

// The steps of docs/operations/tls.md#change-a-running-cluster, on one cluster. The tests run in order.
const directory = new TemporaryDirectory()
const { files, pems, secret } = makeCertificates(join(directory.path, 'tls'))
const password = 'password'
const nodes: Node[] = []
let ports: number[]

const portsOf = (i: number) => {
  const [peer, resp, http, respTls, httpTls] = ports.slice(5 * i) as [number, number, number, number, number]
  return { peer, resp, http, respTls, httpTls }
}

type Step = Pick<NodeConfig, 'clusterSecret'> & { tls?: Partial<NodeConfig['tls']> }

async function start(i: number, { clusterSecret, tls }: Step): Promise<void> {
  const { peer, resp, http, respTls, httpTls } = portsOf(i)
  nodes[i] = await startNode({
    dataDir: join(directory.path, `node-${i}`),
    machine: `machine-${i}`,
    partitions: 8,
    requestTimeoutMs: 30_000,
    password,
    respPort: resp,
    httpPort: http,
    peerPort: peer,
    join: [0, 1, 2].map((each) => `127.0.0.1:${portsOf(each).peer}`),
    clusterSecret,
    tls: tls && { ...files, respPort: respTls, httpPort: httpTls, clusterClientPort: 0, ...tls },
  })
}

const complete = () =>
  vi.waitFor(() => {
    for (const { partitions } of nodes)
      expect(partitions!.node.overview).toMatchObject({ withoutLeader: 0, withFewerCopies: 0, spareNodes: 1 })
  }, pollOptions)

const written: string[] = []

/** Restarts one node after the other while a client writes. No write fails, and all earlier ones are still there. */
async function changeTo(step: Step, isTls: boolean): Promise<void> {
  const seeds = [0, 1, 2].map((i) => `127.0.0.1:${portsOf(i)[isTls ? 'respTls' : 'resp']}`)
  const options = { password, timeoutMs: 60_000, ...(isTls && { tls: pems }) }
  await using db = await open(`caskade${isTls ? 's' : ''}://${seeds}`, options)
  const failures: unknown[] = []
  let isDone = false
  const write = async () => {
    for (; !isDone; await delay(10)) {
      const key = `key:${written.length}`
      await db.put(key, key).then(
        () => written.push(key),
        (error) => failures.push(error),
      )
    }
  }
  const writing = write()
  try {
    for (const i of [0, 1, 2]) {
      await nodes[i]!.close()
      await start(i, step)
      await complete()
      const count = written.length
      await vi.waitFor(() => expect(written.length).toBeGreaterThan(count + 5), pollOptions)
    }
  } finally {
    isDone = true
    await writing
  }
  expect(failures).toEqual([])
  expect(await db.getMany(written)).toEqual(written)
}

beforeAll(async () => {
  ports = await freePorts(15)
  await Promise.all([0, 1, 2].map((i) => start(i, {})))
  await complete()
})

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.halt()))
  directory[Symbol.dispose]()
})

test('the nodes get certificates and the secret', () =>
  changeTo({ tls: {}, clusterSecret: { secrets: [secret], tls: 'optional' } }, false))

test('the plain ports close, and TLS between nodes becomes required', () =>
  changeTo({ tls: { closesPlainPorts: true, clients: 'required' }, clusterSecret: { secrets: [secret] } }, true))

test('the nodes get a new secret, and drop the old one', async () => {
  const tls = { closesPlainPorts: true, clients: 'required' } as const
  await changeTo({ tls, clusterSecret: { secrets: ['new secret', secret] } }, true)
  await changeTo({ tls, clusterSecret: { secrets: ['new secret'] } }, true)
})

test.each([
  ['the password', undefined, 'the nodes do not have the same secret'],
  ['the old secret', { secrets: [secret] }, 'a different cluster secret'],
])('a node with %s cannot join', async (name, clusterSecret, reason) => {
  const node = await startNode({
    dataDir: join(directory.path, name),
    respPort: 0,
    httpPort: 0,
    peerPort: 0,
    password,
    clusterSecret,
  })
  try {
    const answer = await fetch(`http://127.0.0.1:${node.http.port}/api/v1/cluster/join`, {
      method: 'POST',
      headers: { authorization: `Bearer ${password}`, 'content-type': 'application/json' },
      body: JSON.stringify({ members: [`127.0.0.1:${portsOf(0).peer}`] }),
    })
    expect(await answer.text()).toContain(reason)
  } finally {
    await node.halt()
  }
})
