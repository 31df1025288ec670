import Keyv from 'keyv'
import { keyvSuite } from './keyv-suite.js'

const encode = (text: string) => Buffer.from(text).toString('base64')
const decode = (text: string) => Buffer.from(text, 'base64').toString()

// The suite has the types of Keyv 5.
keyvSuite(6, Keyv as never, {
  serializer: { serialization: JSON },
  'no serializer': { serialization: false, namespace: 'cache' },
  compression: { compression: { compress: encode, decompress: decode } },
  encryption: { encryption: { encrypt: encode, decrypt: decode } },
  sanitize: { sanitize: { keys: true, namespace: true }, namespace: 'a;b' },
  checkExpired: { checkExpired: false },
})
