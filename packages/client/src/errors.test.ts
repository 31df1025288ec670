import { expect, test } from 'vitest'
import { errorOf } from './errors.js'
import { ErrorReply } from './resp.js'

test.each([
  ['a condition', 'CASKADE_UPGRADE_NEEDED'],
  ['a batch or a transaction', 'CASKADE_WRONG_BUCKET_KIND'],
])('if release 0.4.0 refuses %s in a multi-master bucket, the code is %s', (what, code) => {
  const text = `ERR CASKADE_WRONG_BUCKET_KIND ${what} needs a strong bucket, and the key is in the multi-master bucket "m:"`
  expect(errorOf(new ErrorReply(text)).code).toBe(code)
})
