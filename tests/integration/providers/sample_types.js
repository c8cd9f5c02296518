// Compares JSON values with TypeScript types. tsc itself cannot: it rejects a string for an enum or a Date.
// Reads {roots, cases: [{type, value}]}, where roots are node_modules directories, and prints each case's problems.
const ts = require("typescript");
const { roots, cases } = JSON.parse(require("fs").readFileSync(0, "utf8"));
const F = ts.TypeFlags;

function compile(text) {
  const options = { strict: true, types: [], target: "ESNext", module: "Preserve", paths: { "*": roots.map((root) => `${root}/*`) } };
  const converted = ts.convertCompilerOptionsFromJson(options, __dirname).options;
  const host = ts.createCompilerHost(converted), read = host.readFile, name = `${__dirname}/cases.ts`;
  host.readFile = (file) => (file === name ? text : read(file));
  const program = ts.createProgram([name], converted, host), source = program.getSourceFile(name);
  const errors = ts.formatDiagnostics([...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)], host);
  if (errors) throw new Error(errors);
  return [program.getTypeChecker(), source.statements];
}

const [checker, aliases] = compile(cases.map(({ type }, i) => `export type T${i} = ${type};`).join("\n"));

function isScalarOf(type, value) {
  if (type.isLiteral()) return type.value === value;
  if (type.flags & F.BooleanLiteral) return checker.typeToString(type) === JSON.stringify(value);
  if (["Date", "Decimal"].includes((type.aliasSymbol ?? type.symbol)?.name) || type.flags & F.Enum) return typeof value === "string";
  if (type.isIntersection()) return type.types.some((part) => isScalarOf(part, value));
  return Boolean(type.flags & (value === null ? F.Null : { string: F.StringLike, number: F.Number | F.BigInt }[typeof value]));
}

const isObject = (type) => (type.isIntersection() ? type.types.every(isObject) : type.flags & (F.Object | F.NonPrimitive));
const isRequired = (member, type) => !(member.flags & ts.SymbolFlags.Optional) && !type.getCallSignatures().length
  && !(type.isUnion() ? type.types : [type]).some((part) => part.flags & F.Undefined);

// A wrong value, above all near the top, shows that another alternative of a union is meant.
const weight = (found) => found.reduce((sum, { path, missing }) => sum + (missing ? 1 : 1e30 / 100 ** path.length), 0);

function problems(type, value, path) {
  const wrong = [{ path, type }];
  if (type.flags & (F.Any | F.Unknown)) return [];
  if (type.isUnion()) return type.types.map((part) => problems(part, value, path)).reduce((a, b) => (weight(b) < weight(a) ? b : a));
  if (value === null || typeof value !== "object") return isScalarOf(type, value) ? [] : wrong;
  if (!isObject(type) || checker.isArrayLikeType(type) !== Array.isArray(value)) return wrong;
  if (Array.isArray(value)) return value.flatMap((element, i) => problems(type.getNumberIndexType(), element, [...path, i]));
  return checker.getPropertiesOfType(type).flatMap((member) => {
    const inner = checker.getTypeOfSymbol(member), at = [...path, member.name];
    if (Object.hasOwn(value, member.name)) return problems(inner, value[member.name], at);
    return isRequired(member, inner) ? [{ path: at, type: inner, missing: true }] : [];
  });
}

const describe = ({ path, missing }) => `${path.join(".")} is ${missing ? "missing" : "wrong"}`;
console.log(JSON.stringify(cases.map(({ value }, i) => problems(checker.getTypeAtLocation(aliases[i]), value, []).map(describe))));
