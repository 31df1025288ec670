import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { RespReader } from '@caskade/client/internal'

/** Fault injection: returns the value that a read gets instead of the stored value, `truth`. */
export type ReadFault = (key: string, truth: Buffer | undefined) => Buffer | undefined

export interface TestServer extends AsyncDisposable {
  port: number
  store: Map<string, Buffer>
  lie: ReadFault | undefined
  /** If set, every write fails with this error and stores nothing. */
  refusal: string | undefined
  /** If true, HTTP listings return no keys. */
  hidden: boolean
  /** If set, replies are delayed until this promise resolves. */
  stall: Promise<void> | undefined
  /** Closes the listener and all connections, so that another server can use the port. */
  close: () => Promise<void>
}

async function listen(server: Server, port: number): Promise<number> {
  await new Promise<void>((resolve, reject) => server.once('error', reject).listen(port, '127.0.0.1', resolve))
  return (server.address() as AddressInfo).port
}

function trackConnections(server: Server, sockets: Set<Socket>): () => Promise<void> {
  server.on('connection', (socket: Socket) => {
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket)).on('error', () => {})
  })
  return async () => {
    for (const socket of sockets) socket.destroy()
    if (server.listening) await new Promise((resolve) => server.close(resolve))
  }
}

/** Starts a stub server that serves GET, MGET, SET and AUTH from a `Map`, and can send wrong or late replies. */
export async function respTestServer(port = 0, store = new Map<string, Buffer>()): Promise<TestServer> {
  const server = createServer({ noDelay: true }, (socket) => {
    let received: Buffer = Buffer.alloc(0)
    let tail = Promise.resolve()
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk])
      const replies: Buffer[] = []
      try {
        for (let command = parseCommand(received); command !== undefined; command = parseCommand(received)) {
          received = received.subarray(command.end)
          replies.push(respond(command.parts))
        }
      } catch {
        replies.push(Buffer.from('-ERR Protocol error\r\n'))
        received = Buffer.alloc(0)
      }
      const { stall } = self
      tail = tail.then(async () => {
        await stall
        socket.write(Buffer.concat(replies))
      })
    })
  })
  const bulk = (value: Buffer | undefined) =>
    value === undefined
      ? Buffer.from('$-1\r\n')
      : Buffer.concat([Buffer.from(`$${value.length}\r\n`), value, Buffer.from('\r\n')])
  const get = (key: Buffer) => {
    const truth = store.get(key.toString())
    return bulk(self.lie === undefined ? truth : self.lie(key.toString(), truth))
  }
  const respond = ([name, ...rest]: Buffer[]): Buffer => {
    if (name!.toString() === 'GET') return get(rest[0]!)
    if (name!.toString() === 'MGET') return Buffer.concat([Buffer.from(`*${rest.length}\r\n`), ...rest.map(get)])
    if (name!.toString() === 'SET') {
      if (self.refusal !== undefined) return Buffer.from(`-${self.refusal}\r\n`)
      store.set(rest[0]!.toString(), Buffer.from(rest[1]!))
    }
    return Buffer.from('+OK\r\n')
  }
  const close = trackConnections(server, new Set())
  const self: TestServer = {
    port: await listen(server, port),
    store,
    lie: undefined,
    refusal: undefined,
    hidden: false,
    stall: undefined,
    close,
    [Symbol.asyncDispose]: close,
  }
  return self
}

function parseCommand(bytes: Buffer): { parts: Buffer[]; end: number } | undefined {
  const reader = new RespReader()
  let at = reader.next(bytes, 0, bytes.length)
  if (at < 0) return undefined
  const parts: Buffer[] = []
  for (let left = reader.integer; left > 0; left--) {
    at = reader.next(bytes, at, bytes.length)
    if (at < 0) return undefined
    parts.push(bytes.subarray(reader.start, reader.end))
  }
  return { parts, end: at }
}

/** Starts a stub server that serves the load generator's part of the HTTP API from a `Map`. */
export async function httpTestServer(): Promise<TestServer> {
  const store = new Map<string, Buffer>()
  const valueFor = (key: string) => {
    const truth = store.get(key)
    return self.lie === undefined ? truth : self.lie(key, truth)
  }
  const item = (key: string, value: Buffer | undefined) => ({ key, value: value?.toString('latin1'), version: 1 })
  const respond = async (request: IncomingMessage): Promise<[status: number, body: unknown]> => {
    const chunks: Buffer[] = []
    for await (const chunk of request) chunks.push(chunk)
    const body = () => JSON.parse(Buffer.concat(chunks).toString())
    const url = new URL(request.url!, 'http://test')
    if (url.pathname === '/api/v1/kv/batch') {
      const found = (body().keys as string[]).filter((key) => valueFor(key) !== undefined)
      return [200, { items: found.map((key) => item(key, valueFor(key))) }]
    }
    if (url.pathname === '/api/v1/kv') {
      const prefix = url.searchParams.get('prefix')!
      const keys = self.hidden ? [] : [...store.keys()].filter((key) => key.startsWith(prefix)).sort()
      return [
        200,
        { items: keys.slice(0, Number(url.searchParams.get('limit'))).map((key) => item(key, valueFor(key))) },
      ]
    }
    const key = decodeURIComponent(url.pathname.slice('/api/v1/kv/'.length))
    if (request.method === 'PUT') {
      if (self.refusal !== undefined) return [503, { error: self.refusal }]
      store.set(key, Buffer.from(body().value, 'latin1'))
      return [200, { success: true, version: 1 }]
    }
    const value = valueFor(key)
    return value === undefined ? [404, { error: 'no such key' }] : [200, item(key, value)]
  }
  const server = createHttpServer(async (request: IncomingMessage, response: ServerResponse) => {
    const [status, body] = await respond(request)
    await self.stall
    response.writeHead(status, { 'content-type': 'application/json' })
    response.end(JSON.stringify(body))
  })
  const close = trackConnections(server, new Set())
  const self: TestServer = {
    port: await listen(server, 0),
    store,
    lie: undefined,
    refusal: undefined,
    hidden: false,
    stall: undefined,
    close,
    [Symbol.asyncDispose]: close,
  }
  return self
}
