import type { Conflict, Place, Question, Settled } from "./ledger.js";
import type { Shown } from "./shapes.js";
/** One page of a search of the ledger. */
export interface ConflictSearch {
    conflicts: Conflict[];
    restricted: boolean;
    next?: string;
}
/** Why a part of a response is unavailable. */
export interface InspectionFailure {
    reason: string;
    detail: string;
}
/** A value or its absence. */
export interface InspectedValue {
    deleted: boolean;
    value?: unknown;
    valueBase64?: string;
    mediaType?: string;
}
/** One way to resolve a conflict, which is available unless it has a rejection. */
export interface ConflictAction {
    action: string;
    take?: string;
    rejection?: InspectionFailure;
}
/** How a conflict was resolved. */
export interface ConflictResolution {
    by: string;
    time: string;
    region?: string;
    user?: string;
    result?: InspectedValue;
}
/** A conflict with its resolution and the possible actions. */
export interface ConflictDetail {
    question: Question;
    actions: ConflictAction[];
    replaceTag?: string;
    current?: InspectedValue;
    resolution?: ConflictResolution;
}
/** The effect of a resolution on one key or field, as excerpts. */
export interface PlannedResolution {
    place: Place;
    current: string;
    result: string;
}
/** What a resolution would do to one page of conflicts. */
export interface ResolutionPreview {
    items: PlannedResolution[];
    skipped: Settled["skipped"];
    superseded: number;
    restricted: boolean;
    next?: string;
}
/** The settings and estimated size of a collection. */
export interface CollectionSummary {
    name: string;
    type: string;
    writes: string;
    homes: string[];
    indexes: string[];
    referencedBy: string[];
    counting: boolean;
    policy?: string;
    keys?: number;
    bytes?: number;
    countedSecondsAgo?: number;
    openConflicts?: number;
    failure?: InspectionFailure;
}
/** The collections that the caller can see. */
export interface CollectionTable {
    collections: CollectionSummary[];
    restricted: boolean;
}
/** A Redis key without its elements. */
export interface RedisKey {
    type: string;
    length: number;
    tag: string;
    expiresAt?: string;
}
/** What a listing does not show of a key. */
export interface KeySummary {
    key: string;
    conflict?: string;
    redis?: RedisKey;
}
/** A field, member or entry of a Redis key. */
export interface RedisElement {
    truncated: boolean;
    name?: string;
    value?: string;
}
/** One page of a Redis key. */
export interface ElementPage {
    redis: RedisKey;
    elements: RedisElement[];
    next?: string;
}
/** A new value for one element, or its removal. The type and tag come from a RedisKey. */
export interface ElementChange {
    collection: string;
    key: string;
    type: string;
    tag: string;
    name?: string;
    value?: string;
    delete?: boolean;
}
/** A key's state in one region. */
export interface CopiedItem {
    found: boolean;
    value?: unknown;
    valueBase64?: string;
    mediaType?: string;
    siblings?: Shown["siblings"];
    etag?: string;
    expiresAt?: string;
}
/** One region's response about a key. */
export interface KeyCopy {
    region: string;
    item?: CopiedItem;
    summary?: KeySummary;
    failure?: InspectionFailure;
}
