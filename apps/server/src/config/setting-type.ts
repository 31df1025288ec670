export type SettingType =
  | 'text'
  | 'path'
  | 'integer'
  | 'count'
  | 'number'
  | 'ratio'
  | 'bytes'
  | 'port'
  | 'boolean'
  | { oneOf: readonly string[] }

export type SettingValue = string | number | boolean

const byteUnits: Record<string, number> = { '': 1, k: 1024, m: 1024 ** 2, g: 1024 ** 3 }

export function describeType(type: SettingType, min = 0): string {
  if (typeof type === 'object') return type.oneOf.join(' or ')
  switch (type) {
    case 'text':
      return 'text'
    case 'path':
      return 'a path'
    case 'integer':
      return `a whole number from ${min}`
    case 'count':
      return 'a whole number or auto'
    case 'number':
      return 'a number'
    case 'ratio':
      return 'a number or unlimited'
    case 'bytes':
      return 'a number of bytes, such as 1048576, 64MiB or 512k'
    case 'port':
      return 'a port from 0 (any free one) to 65535'
    case 'boolean':
      return 'true or false'
  }
}

/**
 * Parses a setting's value, or returns `undefined` if the input is not valid for the type. Input from a config file may
 * already be a number or boolean.
 */
export function parseSetting(type: SettingType, input: unknown): SettingValue | undefined {
  if (typeof input !== 'string' && typeof input !== 'number' && typeof input !== 'boolean') return undefined
  const text = String(input).trim()
  if (typeof type === 'object') return type.oneOf.includes(text) ? text : undefined
  switch (type) {
    case 'text':
      return String(input)
    case 'path':
      return text === '' ? undefined : text
    case 'integer':
    case 'port': {
      const value = /^\d+$/.test(text) ? Number(text) : Number.NaN
      return Number.isSafeInteger(value) && (type !== 'port' || value <= 65_535) ? value : undefined
    }
    case 'count':
      return text === 'auto' ? text : parseSetting('integer', text)
    case 'number': {
      const value = /^\d+(?:\.\d+)?$/.test(text) ? Number(text) : Number.NaN
      return Number.isFinite(value) ? value : undefined
    }
    case 'ratio':
      // Keep the word instead of `Infinity`, which JSON cannot express.
      return /^(?:unlimited|infinity)$/i.test(text) ? 'unlimited' : parseSetting('number', text)
    case 'bytes': {
      const match = /^(\d+(?:\.\d+)?) ?([kmg]?)(?:i?b)?$/i.exec(text)
      const value = match === null ? Number.NaN : Math.round(Number(match[1]) * byteUnits[match[2]!.toLowerCase()]!)
      return Number.isSafeInteger(value) ? value : undefined
    }
    case 'boolean':
      if (/^(?:true|1|yes|on)$/i.test(text)) return true
      return /^(?:false|0|no|off)$/i.test(text) ? false : undefined
  }
}
