// Runs before the user's source. It answers with the function that calls the user's.
(isLate) => {
  const { parse, stringify } = JSON, { apply } = Reflect;

  // These differ from call to call, or between machines.
  for (const name of "random acos acosh asin asinh atan atan2 atanh cbrt cos cosh exp expm1 hypot log log10 log1p log2 sin sinh tan tanh".split(" ")) {
    Math[name] = () => { throw new TypeError(`Math.${name} is not available: regions would differ`); };
  }

  // These walk a length without counting steps, and a length costs no memory.
  for (const name of "concat copyWithin every filter flat flatMap forEach includes indexOf join lastIndexOf map reduce reduceRight reverse shift slice some sort splice toLocaleString unshift".split(" ")) {
    const method = Array.prototype[name];
    Array.prototype[name] = function (...given) {
      const walked = name === "concat" ? [this, ...given] : name === "flat" ? [this, ...this] : [this];
      for (const list of walked) {
        if (typeof list === "object" && list?.length > 1e6) throw new RangeError(`${name} takes at most 1,000,000 elements`);
      }
      return apply(method, this, given);
    };
  }

  // A search is one step, and compares what it looks for at every place where that may begin.
  const { indexOf, slice } = String.prototype, BEGINNING = 32;
  for (const name of "includes indexOf lastIndexOf replace replaceAll split".split(" ")) {
    const method = String.prototype[name];
    String.prototype[name] = function (...given) {
      if (this == null) return apply(method, this, given);
      const text = `${this}`;
      if (text.length > 1e4 && isLate()) throw new RangeError("the time is over");
      if (typeof given[0] === "object" && given[0] && !given[0][Symbol.match] && !given[0][Symbol.split] && !given[0][Symbol.replace]) given[0] = `${given[0]}`;
      const sought = given[0];
      if (typeof sought === "string" && sought.length > BEGINNING && text.length * sought.length > 1e8) {
        const beginning = apply(slice, sought, [0, BEGINNING]);
        for (let at = -1, work = 0; (at = apply(indexOf, text, [beginning, at + 1])) >= 0; ) {
          if ((work += sought.length) > 1e8) throw new RangeError(`${name} would compare more than 100,000,000 characters`);
        }
      }
      return apply(method, text, given);
    };
  }

  const exact = (_, value) => {
    const type = typeof value;
    if (type === "function" || type === "symbol" || value !== value || value instanceof Set || value instanceof Map) {
      throw new TypeError("the result is not JSON");
    }
    if (type === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) throw new RangeError("a number beyond 2^53 would lose digits");
    return value;
  };

  // Each version is merged into the result so far, over its own base. Where a base is null, it is the one before.
  return (merge, text) => {
    const { versions, bases, at } = parse(text, exact);
    const call = (base, sides) => {
      const result = stringify(at ? merge(base, sides, { ...at }) : merge(base, sides), exact);
      return result === undefined ? undefined : parse(result);
    };
    let result = versions[0];
    for (let n = 0; n < bases.length; ) {
      let { value: base, reverts } = bases[n];
      for (const [after, before] of reverts) {
        base = call(after, [{ ...before, value: base }, before]);
        if (base === undefined) return undefined;
      }
      const sides = [result];
      do sides[sides.length] = versions[++n];
      while (bases[n] === null);
      const { region, time } = versions[n];
      result = { value: call(base, sides), region, time };
      if (result.value === undefined) return undefined;
    }
    return stringify(result.value);
  };
}
