// Prints the public API of the JavaScript client, one fact per line, from its
// declarations: node names.cjs kissvdb.d.ts

const ts = require("typescript");

const program = ts.createProgram([process.argv[2]], { strict: true, target: ts.ScriptTarget.ESNext, types: [] });
const checker = program.getTypeChecker();
const source = program.getSourceFile(process.argv[2]);

/**
 * Prints the members, parameters and results of a type. Types with a name are described once, by it.
 * @param {string} name
 * @param {ts.Type} type
 * @param {number} depth
 */
function describe(name, type, depth) {
  if (type.isUnion()) return type.types.forEach((one) => describe(name, one, depth));
  if (type.isStringLiteral()) return console.log(`${name} may be "${type.value}"`);
  if (depth > 4) return;
  if (type.objectFlags & ts.ObjectFlags.Reference) {
    for (const argument of checker.getTypeArguments(type)) describe(`${name}<>`, argument, depth + 1);
  }
  for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
    if (signature.declaration?.getSourceFile() !== source) continue;
    for (let n = signature.minArgumentCount; n <= signature.parameters.length; n++) console.log(`${name} takes ${n} arguments`);
    signature.parameters.forEach((p, i) => describe(`${name}(${i})`, checker.getTypeOfSymbolAtLocation(p, source), depth + 1));
    describe(`${name}()`, signature.getReturnType(), depth + 1);
  }
  if (type.isClass() && depth > 1) return;
  for (const member of type.getProperties()) {
    const declaration = member.declarations?.[0];
    if (declaration?.getSourceFile() !== source || member.name.includes("#")) continue;
    if (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) continue;
    console.log(`${name}.${member.name}`);
    describe(`${name}.${member.name}`, checker.getTypeOfSymbolAtLocation(member, source), depth + 1);
  }
}

for (const symbol of checker.getExportsOfModule(checker.getSymbolAtLocation(source))) {
  console.log(symbol.name);
  if (symbol.flags & ts.SymbolFlags.Value) describe(symbol.name, checker.getTypeOfSymbolAtLocation(symbol, source), 1);
  if (symbol.flags & ts.SymbolFlags.Type) describe(symbol.name, checker.getDeclaredTypeOfSymbol(symbol), 0);
}
