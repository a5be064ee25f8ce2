// What CouchDB gives the functions of design documents. Its value is the function that calls one of them.
(() => {
  const { parse, stringify } = JSON;
  const sum = (values) => values.reduce((all, value) => all + value, 0);
  const number = (value) => {
    if (typeof value !== "number") throw new TypeError("_sum and _stats take numbers; _sum also arrays of them");
    return value;
  };
  const add = (all, value) => {
    if (!Array.isArray(all) && !Array.isArray(value)) return all + number(value);
    const sums = [].concat(all);
    [].concat(value).forEach((one, n) => { sums[n] = (sums[n] ?? 0) + number(one); });
    return sums;
  };
  let emitted = [];
  Object.assign(globalThis, {
    sum, isArray: Array.isArray, toJSON: stringify, log() {},
    // As text at once: the function may go on changing what it has emitted.
    emit(key, value) { emitted.push(parse(stringify([key, value]))); },
    _count: (_, values) => values.length,
    _sum: (_, values) => values.reduce(add, 0),
    _stats: (_, values) => ({
      sum: sum(values.map(number)), count: values.length,
      min: values.reduce((a, b) => Math.min(a, b)), max: values.reduce((a, b) => Math.max(a, b)),
      sumsqr: sum(values.map((value) => value * value)),
    }),
  });

  // The sandbox's bounds, and what it lacks, are no verdict on a document.
  const ofDocument = (thrown) => {
    if (thrown === null || [InternalError, RangeError, ReferenceError].some((kind) => thrown instanceof kind)) throw thrown;
    return thrown;
  };
  const text = (reason) => (typeof reason === "string" || reason instanceof Error ? String(reason) : stringify(reason ?? null));

  const roles = {
    filter: (f, given) => !!f(...given),
    reduce: (f, given) => f(...given),
    "view filter": (f, given) => roles.map(f, given).length > 0,
    map(f, [document]) {
      emitted = [];
      try { f(document); } catch (thrown) { ofDocument(thrown); return []; }
      return emitted;
    },
    validate_doc_update(f, given) {
      if (given[0]._rev === "0-") delete given[0]._rev;
      try { f(...given); } catch (thrown) {
        const { forbidden, unauthorized } = ofDocument(thrown) ?? {};
        return forbidden !== undefined ? [403, text(forbidden)] : unauthorized !== undefined ? [401, text(unauthorized)] : [500, text(thrown)];
      }
      return null;
    },
  };

  return (f, role, json) => {
    const [last, ...calls] = parse(json);
    return stringify(calls.map((first) => roles[role](f, [...first, ...last])));
  };
})()
