import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { receiveBytes, receiveInto } from '@caskade/cluster/internal'
import { expect, test, vi } from 'vitest'

test('in tests, what a socket has read is overwritten when its callback returns', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [accepted] = (await once(server, 'connection')) as [Socket]
  const reads: { copy: string; view: Buffer }[] = []
  receiveInto(accepted, Buffer.alloc(receiveBytes), (bytes, length) => {
    reads.push({ copy: bytes.toString('latin1', 0, length), view: bytes.subarray(0, length) })
  })
  client.end('x')
  await vi.waitFor(() => expect(reads).toEqual([{ copy: 'x', view: Buffer.of(0xdb) }]), 30_000)
  accepted.destroy()
  server.close()
})
