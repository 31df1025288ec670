// Converts DynamoDB's S3 export format to plain JSON. In that format, each value is wrapped in an object that names its
// type: {"Item": {"name": {"S": "Ada"}, …}}.
import { JsonScanner, storedDepthMax } from '../../keyspace/json-scanner.js'
import { type JsonMember, RecordError } from './line-writes.js'

export const isDynamoItem = ([first, ...others]: readonly JsonMember[]): boolean =>
  first?.name === 'Item' &&
  others.length === 0 &&
  /^\{\s*"[^"]*"\s*:\s*\{\s*"(?:[SNB]S?|M|L|BOOL|NULL)"/.test(first.json)

/** Whether a file begins like the response to a scan or a query. */
export const isDynamoScan = (head: string): boolean =>
  /^\s*\{\s*"Items"\s*:\s*\[\s*\{\s*"[^"]*"\s*:\s*\{\s*"(?:[SNB]S?|M|L|BOOL|NULL)"/.test(head)

export const isDynamoKey = (json: string): boolean =>
  /^\{\s*"[SNB]"\s*:\s*"(?:[^"\\]|\\.)*"\s*\}$/.test(json.slice(0, 8192))

/** `items` is the jq filter that yields the file's items. */
export const dynamoAdvice = (items: string): string =>
  'import a full export to S3 in DynamoDB JSON ("aws dynamodb export-table-to-point-in-time"), or convert this file ' +
  `to that format with: jq -c '{Item: ${items}}'`

function rawString(scanner: JsonScanner): string {
  const { start, end } = scanner.stringSlice()
  return scanner.bytes.toString('utf8', start, end)
}

/** Converts a DynamoDB number, which is a string of up to 38 digits, to a JSON number without losing precision. */
function number(scanner: JsonScanner): string {
  const { offset } = scanner
  const text = scanner.string()
  const [, sign = '', integer = '', fraction = '', exponent = ''] =
    /^([+-]?)(\d*)(?:\.(\d*))?([eE][+-]?\d+)?$/.exec(text) ?? []
  if (integer + fraction === '')
    throw new RecordError(offset, `${JSON.stringify(text.slice(0, 40))} is not a number (type N)`)
  return `${sign.replace('+', '')}${integer.replace(/^0+/, '') || '0'}${fraction && `.${fraction}`}${exponent}`
}

function booleanLiteral(scanner: JsonScanner): string {
  if (scanner.peek() !== 0x74 && scanner.peek() !== 0x66) scanner.fail('true or false')
  const { start, end } = scanner.value()
  return scanner.bytes.toString('latin1', start, end)
}

function list(scanner: JsonScanner, element: () => string): string {
  const elements: string[] = []
  scanner.array(() => elements.push(element()))
  return `[${elements.join()}]`
}

function map(scanner: JsonScanner, depth: number): string {
  const members: string[] = []
  scanner.object((name) => members.push(`${JSON.stringify(name)}:${attribute(scanner, depth)}`))
  return `{${members.join()}}`
}

function typed(scanner: JsonScanner, type: string, depth: number): string | undefined {
  switch (type) {
    case 'S':
    case 'B':
      return rawString(scanner)
    case 'N':
      return number(scanner)
    case 'BOOL':
      return booleanLiteral(scanner)
    case 'NULL':
      booleanLiteral(scanner)
      return 'null'
    case 'SS':
    case 'BS':
      return list(scanner, () => rawString(scanner))
    case 'NS':
      return list(scanner, () => number(scanner))
    case 'L':
      return list(scanner, () => attribute(scanner, depth + 1))
    case 'M':
      return map(scanner, depth + 1)
    default:
      return undefined
  }
}

/** Maximum nesting depth. DynamoDB itself allows 32 levels. */
const depthMax = 100

function attribute(scanner: JsonScanner, depth: number): string {
  scanner.peek()
  const { offset } = scanner
  if (depth > depthMax) throw new RecordError(offset, `the item is nested deeper than ${depthMax}`)
  const noType = () =>
    new RecordError(offset, 'a DynamoDB value must have exactly one type: S, N, B, BOOL, NULL, M, L, SS, NS or BS')
  let json: string | undefined
  scanner.object((type) => {
    json = json === undefined ? typed(scanner, type, depth) : undefined
    if (json === undefined) throw noType()
  })
  if (json === undefined) throw noType()
  return json
}

/** Converts a DynamoDB item to plain JSON. Binary values stay in base64, and sets become arrays. */
export function plainDocument(line: Buffer): string {
  const scanner = new JsonScanner(line)
  let document: string | undefined
  scanner.object((name) => {
    if (name === 'Item') document = map(scanner, 0)
    else scanner.value(storedDepthMax)
  })
  scanner.finish()
  if (document === undefined)
    throw new RecordError(0, 'each line of a full DynamoDB export must have the member "Item"')
  return document
}
