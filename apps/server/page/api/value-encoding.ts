import { memberJson } from './json-split.js'

export interface Value {
  type: 'text' | 'json' | 'base64'
  text: string
}

export interface Sibling extends Value {
  timestamp?: number
  expiresAt?: number
}

/** Decodes the value of a record or sibling in a response. */
export function siblingOf(json: string): Sibling {
  const { value, encoding, timestamp, expiresAt } = JSON.parse(json)
  if (encoding === 'base64-text') {
    const bytes = Uint8Array.from(atob(value), (byte) => byte.charCodeAt(0))
    return { type: 'text', text: new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes), timestamp, expiresAt }
  }
  if (typeof value === 'string') return { type: encoding ?? 'text', text: value, timestamp, expiresAt }
  return { type: 'json', text: memberJson(json, 'value'), timestamp, expiresAt }
}

export function base64Of(bytes: Uint8Array): string {
  let latin1 = ''
  for (let at = 0; at < bytes.length; at += 8192) latin1 += String.fromCharCode(...bytes.subarray(at, at + 8192))
  return btoa(latin1)
}

function checkJson(text: string): void {
  try {
    JSON.parse(text)
  } catch (error) {
    const [, line, column] = /line (\d+) column (\d+)/.exec((error as Error).message) ?? []
    const where = line === undefined ? '' : ` at line ${line}, column ${column}`
    throw new Error(`The value is not valid JSON${where}. Correct it, or choose the type Text.`)
  }
}

/** Returns the value as the node would return it after a write. */
export function asStored({ type, text }: Value): Value {
  if (type === 'text') return { type, text }
  if (type === 'base64') return { type, text: text.replace(/\s/g, '') }
  return text.trim().startsWith('"') ? { type: 'text', text: JSON.parse(text) } : { type, text: text.trim() }
}

/** Returns the JSON members that carry a value in a write operation, with a trailing comma. */
export function valueMembers({ type, text }: Value): string {
  if (type === 'base64') return `"value":${JSON.stringify(text.replace(/\s/g, ''))},"encoding":"base64",`
  if (type === 'json') {
    // This also keeps the text from injecting extra fields into the request's JSON object.
    checkJson(text)
    return `"value":${text},`
  }
  const json = JSON.stringify(text)
  // Fall back to base64 if escaping control characters inflates the text so much that it might exceed the request size
  // limit.
  if (json.length - text.length < 512 * 1024) return `"value":${json},`
  return `"value":"${base64Of(new TextEncoder().encode(text))}","encoding":"base64-text",`
}
