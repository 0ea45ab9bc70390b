// Answers of the routes below /portal/api/. Times are texts as in RFC 3339.

export interface Subscriber {
  fingerprint: string;
  state: 'active' | 'pending';
  via: 'node' | 'portal';
  recipients: string[];
  since: string;
}

export interface Period {
  plan: string;
  state: 'confirmed' | 'unconfirmed' | 'late' | 'missing';
  time: string;
  count: number;
  snapshot: string | null;
  available: boolean;
  rows: number | null;
  bytes: number | null;
  /** Fingerprints of the subscribers whose keys are newer than the delivery. */
  closed_to: string[];
}

export interface Application {
  company: string | null;
  return_url: string | null;
}

/** The delivery that a download link saves. `plan` is null unless the tenant has several. */
export interface Offer {
  tenant: string;
  application: Application;
  time: string;
  expires: string;
  plan: string | null;
}

/** State of a tab that outlasts a reload. */
export interface Memory {
  secret?: string;
  language?: string;
  application?: Application;
  /** True if the secret is that of a download link. */
  onlyDownloads?: boolean;
  /** True if the operator has opened the portal from the console. */
  isOperator?: boolean;
}

export interface Overview {
  tenant: string;
  application: Application;
  last_download: string | null;
  /** Time of the data that the tenant has itself. */
  copy: string | null;
  /** Plans without a recent copy, with the oldest copy first. */
  unsaved: string[];
  may_lack_data: boolean;
  needs_delivery: boolean;
  now: string;
  suspended: boolean;
  recipients: string[];
  subscribers: Subscriber[];
  promises: { plan: string; max_age_seconds: number; due: string | null; next_run: string | null; current: string | null; stale: boolean }[];
  periods: Period[];
  orders: { running: boolean; failed: boolean; again: string | null };
  log_key: string;
  has_erasures: boolean;
  bucket: { bucket: string; endpoint: string | null } | null;
  bucket_endpoints: string[];
  leaving: { keep_until: string | null; statement: string | null } | null;
  unconfirmed: string[];
}

/** The proof of the tenant's leaf, and a bundle with the entry of its round, both in base64. */
export interface Evidence {
  proof: string | null;
  bundle: string | null;
  behind: boolean;
  log_size: number;
  /** Bundles that stand for a long log. */
  excerpt?: { end: string; join: string };
}
