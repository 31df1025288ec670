import { parseAst } from 'rolldown/parseAst'
import type { Rule } from './boundary-rules.js'
import { isTest } from './source-tree.js'

interface Node {
  readonly type: string
  readonly [field: string]: unknown
}

interface Variable {
  /** The function that declares it. */
  readonly owner: Node | undefined
  isAssignedByLoop?: boolean
  isAssignedByClosure?: boolean
}

interface Place {
  readonly owner: Node | undefined
  readonly isInLoop: boolean
  readonly variables: ReadonlyMap<string, Variable>
}

function childrenOf(node: Node): Node[] {
  const children: Node[] = []
  for (const field in node) {
    const value = node[field]
    if (Array.isArray(value)) children.push(...value.filter(Boolean))
    else if (typeof value === 'object' && value !== null && 'type' in value) children.push(value as Node)
  }
  return children
}

/** The variables that a pattern declares or assigns. */
function namesIn(pattern: unknown): string[] {
  const node = pattern as Node | undefined
  if (node?.type === 'Identifier') return [node.name as string]
  if (node?.type === 'Property') return namesIn(node.value)
  if (node?.type === 'AssignmentPattern') return namesIn(node.left)
  return /Pattern$|^RestElement$/.test(node?.type ?? '') ? childrenOf(node!).flatMap(namesIn) : []
}

const declaredBy = (statement: Node): string[] =>
  statement.type === 'VariableDeclaration' ? childrenOf(statement).flatMap(({ id }) => namesIn(id)) : []

function visit(node: Node, outer: Place, found: Set<string>): void {
  const isFunction = /^(Arrow)?Function(Declaration|Expression)$/.test(node.type)
  const owner = isFunction ? node : outer.owner
  const children = childrenOf(node)
  const names = isFunction ? (node.params as Node[]).flatMap(namesIn) : children.flatMap(declaredBy)
  const declared = names.map((name): [string, Variable] => [name, { owner }])
  const variables = names.length === 0 ? outer.variables : new Map([...outer.variables, ...declared])
  const isInLoop = !isFunction && (outer.isInLoop || /^(For|While|DoWhile)/.test(node.type))
  const target = node.type === 'AssignmentExpression' ? node.left : node.type === 'UpdateExpression' && node.argument
  for (const name of target ? namesIn(target) : []) {
    const variable = variables.get(name)
    if (variable === undefined) continue
    if (variable.owner !== owner) variable.isAssignedByClosure = true
    else if (isInLoop) variable.isAssignedByLoop = true
    if (variable.isAssignedByClosure && variable.isAssignedByLoop) found.add(name)
  }
  for (const child of children) visit(child, { owner, isInLoop, variables }, found)
}

/** No variable is assigned both by a loop of its function and by a closure. See CONTRIBUTING.md#a-bug-of-v8. */
export const noMiscompiledLoops: Rule = (tree) =>
  tree
    .filter(({ path, text }) => /^(packages|apps)\/.*\.ts$/.test(path) && !isTest(path) && /\b(for|while) /.test(text))
    .flatMap(({ path, text }) => {
      const found = new Set<string>()
      const program = parseAst(text, { lang: 'ts' }) as unknown as Node
      visit(program, { owner: undefined, isInLoop: false, variables: new Map() }, found)
      return Array.from(found, (name) => ({ path, rule: `a loop and a closure both assign ${name}: make it a field` }))
    })
