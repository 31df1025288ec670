import {
  type Document,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type ParsedNode,
  parseDocument,
  type Scalar,
  visit,
  type YAMLError,
} from 'yaml'
import { countText } from '../number-text.js'
import { ConfigError } from './config-error.js'
import { type Environment, expandVariables, isVerbatim } from './setting-text.js'
import { type Setting, settingNamed } from './settings.js'

/**
 * Explanations of YAML errors, by code. The library's own messages are not used, because they quote the file, which may
 * contain a password.
 */
const causes: Partial<Record<YAMLError['code'], string>> = {
  BAD_DQ_ESCAPE: 'in double quotes a backslash begins an escape: use single quotes',
  BAD_INDENT: 'the line is indented differently from the others, or a bracket is not closed',
  DUPLICATE_KEY: 'the setting is given twice',
  MISSING_CHAR: 'a closing quote or bracket, a comma or a colon is missing',
  MULTIPLE_DOCS: 'a second YAML document begins here, but only one is allowed',
  TAB_AS_INDENT: 'the line is indented with a tab',
}
const otherCause = 'write each setting as "name: value", and put a value with special characters in single quotes'

/**
 * Patterns of syntax from other formats, with advice. YAML reads such syntax as plain text, so its own error may point
 * elsewhere.
 */
const foreignSyntax: [RegExp, string][] = [
  [/^```/m, 'remove the lines with ```, which belong to Markdown'],
  [/\/[/*](?<=^[ \t]*..)/m, 'a comment must begin with #'],
  [/\u00A0(?<=^[\w" \t-]*:?.)/m, 'this is a no-break space, probably copied from a web page: type a normal space'],
]

function explainError({ pos, code }: YAMLError, document: Document, text: string): { offset: number; cause: string } {
  for (const [pattern, cause] of foreignSyntax) if (pattern.test(text)) return { offset: text.search(pattern), cause }
  let result = { offset: pos[0], cause: causes[code] ?? otherCause }
  // For an unclosed quote, report the opening quote. The library reports the offset at which it gave up searching.
  visit(document, {
    Scalar(_, { type, range }) {
      if (
        code === 'MISSING_CHAR' &&
        type?.startsWith('QUOTE') &&
        range?.[1] === pos[0] &&
        !/^(["']).*\1$/s.test(text.slice(range[0], range[1]))
      )
        result = { offset: range[0], cause: 'this quote is not closed' }
    },
  })
  return result
}

/**
 * Maximum size of a config file, without comments. All settings together need about a tenth of this, and the parser
 * would be far too slow for a data file given by mistake.
 */
const charactersMax = 50_000

function checkLength(path: string, text: string): void {
  let length = 0
  for (const [index, line] of text.split('\n').entries()) {
    length += /^\s*#/.test(line) ? 1 : line.length + 1
    if (length > charactersMax)
      throw new ConfigError(
        `${path}, line ${index + 1}: a config file must have at most ${countText(charactersMax)} characters ` +
          'besides its comments: is this the right file?',
      )
  }
}

/**
 * Parses a YAML or JSON config file into settings by name. Each setting's type overrides YAML's type inference, so a
 * text setting keeps its value as written.
 */
export function parseConfigFile(path: string, text: string, environment: Environment): unknown {
  checkLength(path, text)
  const lineCounter = new LineCounter()
  const document = parseDocument(text, { lineCounter, prettyErrors: false })
  const location = (offset: number) => {
    const { line, col } = lineCounter.linePos(offset)
    return `line ${line}, column ${col}`
  }
  for (const error of document.errors) {
    const { offset, cause } = explainError(error, document, text)
    throw new ConfigError(`${path} is neither YAML nor JSON: ${location(offset)}: ${cause}`)
  }
  const { contents } = document
  // Return `null` for an empty file, and otherwise an array, which `resolveConfig` rejects because it is not an object.
  if (!isMap(contents)) return contents === null || (isScalar(contents) && contents.value === null) ? null : []

  const members = contents.items.map(({ key, value }) => {
    // YAML reads all of `password:secret` in `{password:secret}` as a name, so hide the value from error messages.
    const name = isScalar(key) ? String(key.value).replace(/([:=]).*/s, '$1…') : '…'
    const setting = settingNamed.get(name)
    try {
      return [name, setting && settingValue(setting, value, text, environment, contents.flow === true)]
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      throw new ConfigError(`${path}, ${location((value ?? key).range[0])}: ${name} ${error.message}`)
    }
  })
  return Object.fromEntries(members)
}

/** Returns a setting's value from its YAML node. The caller prefixes error messages with the setting's name. */
function settingValue(
  setting: Setting,
  node: ParsedNode | null,
  text: string,
  env: Environment,
  isJson: boolean,
): unknown {
  if (node === null) throw new ConfigError('has no value')
  if (isSeq(node)) return node.items.map((item) => settingValue(setting, item, text, env, isJson))
  if (isMap(node)) return {}
  if (!isScalar(node) || node.anchor !== undefined || !(node.tag ?? 'tag:yaml.org').startsWith('tag:yaml.org'))
    throw new ConfigError('begins with *, & or !, which have a special meaning in YAML: put the value in single quotes')
  const isText = setting.type === 'text' || setting.type === 'path'
  const written = text.slice(node.range[0], node.range[1])
  if (node.value === null)
    return emptyValue(setting, written, isText && /^[ \t]*#\S/.test(text.slice(node.range[1])), isJson)
  if (typeof node.value !== 'string') return isText ? node.source : node.value
  if (setting.secret === true && node.type === 'PLAIN' && written.includes('\n'))
    throw new ConfigError('continues on the next line, which is indented: put it in quotes, on one line')
  return isVerbatim(setting) ? node.value : textOf(node, env)
}

/** Treats a setting without a value as unset. Throws if the omission looks accidental, as with an empty password. */
function emptyValue(setting: Setting, written: string, hasHash: boolean, isJson: boolean): undefined {
  if (written === '' && (setting.secret === true || hasHash))
    throw new ConfigError('is empty. If its value begins with #, put the value in quotes')
  if (setting.secret === true && !isJson) throw new ConfigError('is null: leave it out, or put the value in quotes')
  return undefined
}

function textOf({ value, type }: Scalar.Parsed, environment: Environment): string {
  const text = String(value)
  if (text.includes('\uFFFD')) throw new ConfigError('has bytes that are not UTF-8: save the file as UTF-8')
  // A control character usually comes from an unintended escape, such as `\t` in "C:\temp".
  if (type === 'QUOTE_DOUBLE' && /\p{Cc}/u.test(text.replace(/\r?\n$/, '')))
    throw new ConfigError(
      'has a control character, probably from a backslash in double quotes: write the backslash as \\\\',
    )
  return type === 'QUOTE_SINGLE' ? text : expandVariables(text, environment)
}
