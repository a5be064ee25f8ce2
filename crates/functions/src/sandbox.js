// Runs before the user's source. Its value is the function that calls the user's.
(() => {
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

  const exact = (_, value) => {
    const type = typeof value;
    if (type === "function" || type === "symbol" || value !== value || value instanceof Set || value instanceof Map) {
      throw new TypeError("the result is not JSON");
    }
    if (type === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) throw new RangeError("a number beyond 2^53 would lose digits");
    return value;
  };

  return (merge, text) => {
    const { base, versions } = parse(text, exact);
    return stringify(merge(base, versions), exact);
  };
})()
