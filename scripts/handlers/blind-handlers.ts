/**
 * Finds blind handlers: error handlers that do not look at their error, and yield a value. Such a handler takes a
 * failing disk for a missing file.
 */
import * as ts from "typescript/unstable/ast";
import { createVirtualFileSystem } from "typescript/unstable/fs";
import { API } from "typescript/unstable/sync";

const PROJECT = "/sources/tsconfig.json";
const MAY_HAVE_HANDLER = /\bcatch\b|\.then\(/;

type FunctionNode = ts.ArrowFunction | ts.FunctionExpression | ts.FunctionDeclaration;

const isFunction = (node: ts.Node): node is FunctionNode =>
  ts.isArrowFunction(node) || ts.isFunctionExpression(node) || ts.isFunctionDeclaration(node);

function nodesIn(root: ts.Node, enters: (node: ts.Node) => boolean = () => true): ts.Node[] {
  const nodes: ts.Node[] = [];
  const visit = (node: ts.Node): undefined => {
    nodes.push(node);
    if (enters(node)) node.forEachChild(visit);
  };
  visit(root);
  return nodes;
}

/** Whether `body` goes on without a look at `error`. */
function ignores(error: ts.Node | undefined, body: ts.Node): boolean {
  const last = ts.isBlock(body) ? body.statements[body.statements.length - 1] : undefined;
  if (last && ts.isThrowStatement(last) && !ownNodesIn(body).some(ts.isReturnStatement)) return false;
  if (!error) return true;
  return ts.isIdentifier(error) && !nodesIn(body).some((node) => ts.isIdentifier(node) && node.text === error.text);
}

const ownNodesIn = (block: ts.Node): ts.Node[] => nodesIn(block, (node) => !isFunction(node));

const givesValue = (node: ts.Node): boolean =>
  (ts.isReturnStatement(node) && node.expression !== undefined) ||
  ts.isYieldExpression(node) ||
  (ts.isBinaryExpression(node) &&
    node.operatorToken.kind >= ts.SyntaxKind.FirstAssignment &&
    node.operatorToken.kind <= ts.SyntaxKind.LastAssignment);

/** An empty `catch` yields a value, too, if its `try` would have given another one. */
function isBlindClause(clause: ts.CatchClause): boolean {
  const blocks = [clause.block, (clause.parent as ts.TryStatement).tryBlock];
  return ignores(clause.variableDeclaration?.name, clause.block) && blocks.flatMap(ownNodesIn).some(givesValue);
}

function isUsed({ parent }: ts.Node): boolean {
  if (ts.isAwaitExpression(parent) || ts.isParenthesizedExpression(parent)) return isUsed(parent);
  if (ts.isPropertyAccessExpression(parent) && parent.name.text === "finally") return isUsed(parent.parent);
  return !ts.isExpressionStatement(parent) && !ts.isVoidExpression(parent);
}

/** The function that handles the rejection in `call`. One that is given by name is looked up among `nodes`. */
function handlerOf(call: ts.CallExpression, nodes: readonly ts.Node[]): ts.Node | undefined {
  const method = ts.isPropertyAccessExpression(call.expression) ? call.expression.name.text : "";
  const given = method === "catch" ? call.arguments[0] : method === "then" ? call.arguments[1] : undefined;
  if (!given || !ts.isIdentifier(given)) return given;
  for (const node of nodes) {
    if (ts.isFunctionDeclaration(node) && node.name?.text === given.text) return node;
    if (ts.isVariableDeclaration(node) && ts.isIdentifier(node.name) && node.name.text === given.text)
      return node.initializer;
  }
  return undefined;
}

function isBlindCall(call: ts.CallExpression, nodes: readonly ts.Node[]): boolean {
  const handler = handlerOf(call, nodes);
  if (!handler || !isFunction(handler) || !handler.body) return false;
  return ignores(handler.parameters[0]?.name, handler.body) && isUsed(call);
}

function linesIn(file: ts.SourceFile): number[] {
  const nodes = nodesIn(file);
  return nodes
    .flatMap((node) => {
      if (ts.isCatchClause(node)) return isBlindClause(node) ? node.getStart() : [];
      return ts.isCallExpression(node) && isBlindCall(node, nodes) ? node.expression.end : [];
    })
    .map((position) => file.text.slice(0, position).split("\n").length);
}

/** The lines of the blind handlers in each of `sources` that has any. The sources are parsed, but not type-checked. */
export function blindHandlersIn(sources: ReadonlyMap<string, string>): Map<string, number[]> {
  const files = [...sources.keys()].filter((file) => MAY_HAVE_HANDLER.test(sources.get(file)!));
  const fs = createVirtualFileSystem({
    [PROJECT]: JSON.stringify({ files, compilerOptions: { noLib: true, noResolve: true, types: [] } }),
    ...Object.fromEntries(files.map((file) => [`/sources/${file}`, sources.get(file)!])),
  });
  const compiler = new API({ fs });
  try {
    const { program } = compiler.updateSnapshot({ openProjects: [PROJECT] }).getProject(PROJECT)!;
    const found = files.map((file) => [file, linesIn(program.getSourceFile(`/sources/${file}`)!)] as const);
    return new Map(found.filter(([, lines]) => lines.length > 0));
  } finally {
    compiler.close();
  }
}
