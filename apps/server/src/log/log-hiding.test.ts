import { expect, test } from 'vitest'
import { hideData } from './log-file.js'

const hidden = (line: object) => JSON.parse(JSON.stringify(line), hideData)

test('hides what messages quote, also in errors, but not the commands that they recommend', () => {
  const quoting = `the key ${JSON.stringify('a "secret"')} is too long`
  expect(hidden({ reason: quoting, err: { stack: `${quoting}\n  at file.js` }, key: 'secret', bytes: 3 })).toEqual({
    reason: 'the key (hidden) is too long',
    err: { stack: 'the key (hidden) is too long\n  at file.js' },
    key: '(hidden)',
    bytes: 3,
  })
  expect(() => JSON.parse('{"secret": x}')).toThrow('secret')
  try {
    JSON.parse('{"secret": x}')
  } catch (error) {
    expect(hidden({ reason: String(error) }).reason).not.toContain('secret')
  }
  expect(hidden({ msg: 'run "caskade node remove" first' }).msg).toBe('run "caskade node remove" first')
  expect(hidden({ msg: 'see "caskade manual a/b.md#c-d" for "caskade/key.1"' }).msg).toBe(
    'see "caskade manual a/b.md#c-d" for (hidden)',
  )
})
