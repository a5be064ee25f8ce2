// The responses of /v1/inspect that the Conflicts page reads.
interface ConflictValue extends Value { deleted?: boolean }
interface ConflictAction { action: string; take?: string; rejection?: { reason: string; detail: string } }
interface ConflictResolution { by: string; time: string; region?: string; user?: string; result?: ConflictValue }
interface ConflictDetail { question: Question; actions: ConflictAction[]; replaceTag?: string; current?: ConflictValue; resolution?: ConflictResolution; isLegacy?: boolean }
interface ConflictSearch { conflicts: Conflict[]; restricted: boolean; next?: string; isLegacy?: boolean }
interface PlannedResolution { place: Place; current: string; result: string }
interface ResolutionPreview { items: PlannedResolution[]; skipped: Skipped[]; superseded: number; restricted: boolean; next?: string }
type LedgerFilter = Partial<Record<"collection" | "kind" | "state" | "key" | "field" | "search" | "from" | "to" | "ids", string>>;
