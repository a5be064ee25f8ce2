// The page on which each kind of finding is examined or fixed.
import { element } from "./element.js";
import { at } from "./parts.js";
import { collections } from "./session.js";

/** All other findings concern nodes. @type {{names: RegExp, label: string, page: string, query?: Record<string, string>}[]} */
const TARGETS = [
  { names: /^(ConstraintBroken|MergeFailing)$/, label: "Resolve the conflicts", page: "Conflicts", query: { tab: "open" } },
  { names: /^ConflictRateJump$/, label: "See how to prevent these conflicts", page: "Conflicts", query: { tab: "advice" } },
  { names: /^BackupBehind$/, label: "Check the backups", page: "Backups" },
  { names: /^(UsersDiffer|SubjectsOverlap|AuthenticationFailing)$/, label: "Check the users", page: "Users" },
  { names: /^(CollectionsDiffer|RulesPending|HomeAway|Stock\w+|RegionsDiffer|DifferenceRepaired)$/, label: "Check the data", page: "Data" },
  { names: /^(Link\w+|RegionsCutOff|LagAboveObjective|NotConverged|LogNearBound|EntryQuarantined|WrongEndpoint|UnknownCa|TwoStores)$/, label: "Check the links", page: "Store", query: { focus: "Links" } },
];

/** @param {string} name @param {string} subject */
export function findingLink(name, subject) {
  const { label = "Check the nodes", page = "Nodes", query = {} } = TARGETS.find(({ names }) => names.test(name)) ?? {};
  const isScoped = ["Conflicts", "Data"].includes(page) && collections().some((one) => one.name === subject);
  return element("a", { href: at(page, isScoped ? { ...query, collection: subject } : query) }, label);
}
