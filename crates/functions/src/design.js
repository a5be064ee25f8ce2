// What CouchDB gives the functions of design documents. It answers with the function that calls one of them.
(role, source, designText, lastText) => {
  const { parse, stringify } = JSON, evaluate = eval, design = parse(designText), last = parse(lastText);

  const modules = new Map();
  const requireFrom = (folder) => (name) => {
    const path = /^\.\.?\//.test(name) ? [...folder] : [];
    for (const step of name.split("/")) step === ".." ? path.pop() : step === "." || path.push(step);
    const id = path.join("/"), text = path.reduce((member, step) => member?.[step], design);
    if (typeof text !== "string") throw new ReferenceError(`the design document has no module ${id}`);
    if (!modules.has(id)) {
      const module = { id, exports: {} };
      modules.set(id, module);
      try {
        Function("module", "exports", "require", text)(module, module.exports, requireFrom(path.slice(0, -1)));
      } catch (thrown) {
        modules.delete(id);
        throw thrown;
      }
    }
    return modules.get(id).exports;
  };

  let emitted = [];
  Object.assign(globalThis, {
    sum: (values) => values.reduce((all, value) => all + value, 0),
    isArray: Array.isArray, toJSON: stringify, log() {}, require: requireFrom([]),
    // As text at once: the function may go on changing what it has emitted.
    emit(key, value) { emitted.push(stringify([key, value])); },
  });

  // The last statement is the function. Only where it begins does the rest parse as an expression.
  const compile = () => {
    const text = source.replace(/;(\s|;|\/\/[^\n]*(\n|$)|\/\*[^*]*\*\/)*$/, "");
    const starts = [...text.matchAll(/\bfunction\b/g)].map(({ index }) => index).reverse();
    for (const start of [0, ...starts]) {
      const script = `${text.slice(0, start)};(${text.slice(start)}\n)`;
      try { Function(script); } catch { continue; }
      return evaluate(script);
    }
    return evaluate(source);
  };
  const f = compile();
  if (typeof f !== "function") throw new TypeError("Expression does not eval to a function.");

  const text = (reason) => (typeof reason === "string" || reason instanceof Error ? String(reason) : stringify(reason ?? null)).toWellFormed();
  const map = ([document]) => (emitted = [], f(document), emitted);
  const roles = {
    filter: (given) => `${!!f.apply(design, given)}`,
    reduce: (given) => stringify(f(...given)) ?? "null",
    "view filter": (given) => `${map(given).length > 0}`,
    map: (given) => `[${map(given)}]`,
    validate_doc_update(given) {
      try { f.apply(design, given); } catch (thrown) {
        if (thrown === null || thrown instanceof InternalError) throw thrown;
        const { forbidden, unauthorized } = thrown ?? {};
        return stringify(forbidden !== undefined ? [403, text(forbidden)] : unauthorized !== undefined ? [401, text(unauthorized)] : [500, text(thrown)]);
      }
      return "null";
    },
  };

  // The result, or else what was thrown. When memory or stack are used up, the engine is given up.
  return (first) => {
    try {
      return [roles[role](parse(`[${first}]`).concat(last)), undefined];
    } catch (thrown) {
      if (thrown === null || thrown instanceof InternalError) throw thrown;
      return [undefined, text(thrown).slice(0, 200).toWellFormed()];
    }
  };
}
