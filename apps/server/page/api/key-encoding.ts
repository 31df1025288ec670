// The page holds keys as percent-encoded strings, because a key can contain any bytes.

/** Decodes a percent-encoded key into a string with one character per byte. */
export const latin1Of = (key: string): string =>
  key.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))

export const bytesOf = (key: string): Uint8Array => Uint8Array.from(latin1Of(key), (byte) => byte.charCodeAt(0))

/** Encodes a key for a request body. Keys are not sent in the URL path, which cannot carry very long keys or `..`. */
export const keyJson = (key: string): string => JSON.stringify({ base64: btoa(latin1Of(key)) })

export const keyOf = (json: string | { base64: string }): string =>
  typeof json === 'string'
    ? encodeURIComponent(json)
    : atob(json.base64).replace(/\W/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
