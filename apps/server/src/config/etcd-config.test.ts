import { expect, test } from 'vitest'
import { etcdFrom } from './etcd-config.js'
import { loadConfig } from './load-config.js'

const read = async (flags: Record<string, string>) => etcdFrom(await loadConfig(flags, {}))

test('endpoints get a scheme and a port', async () => {
  expect(await read({})).toBeUndefined()
  expect(await read({ etcd: 'a, https://b:443/,[::1]:7', 'etcd-prefix': '/x/' })).toEqual({
    endpoints: ['http://a:2379', 'https://b:443', 'http://[::1]:7'],
    prefix: '/x',
  })
  expect(await read({ etcd: 'a', 'etcd-cacert': 'ca' })).toMatchObject({ endpoints: ['https://a:2379'], caFile: 'ca' })
})

test.each([
  [{ 'etcd-prefix': '/x' }, 'needs --etcd'],
  [{ etcd: 'a,' }, 'must be URLs'],
  [{ etcd: 'unix://a' }, 'must be URLs'],
  [{ etcd: 'a:70000' }, 'must be URLs'],
  [{ etcd: 'http://me:secret@a' }, 'must not have a user'],
  [{ etcd: 'a', 'etcd-user': 'me' }, 'must be given together'],
  [{ etcd: 'a', 'etcd-key': 'key' }, 'must be given together'],
  [{ etcd: 'http://a', 'etcd-cacert': 'ca' }, 'must begin with https://'],
])('%j is refused', (flags, message) => expect(read(flags)).rejects.toThrow(message))
