/** Object ids of built-in types that code names. They are facts of PostgreSQL's pg_type. */
export const boolOid = 16
export const byteaOid = 17
export const charOid = 18
export const nameOid = 19
export const int8Oid = 20
export const int2Oid = 21
export const int2vectorOid = 22
export const int4Oid = 23
export const textOid = 25
export const oidOid = 26
export const xidOid = 28
export const oidvectorOid = 30
export const jsonOid = 114
export const float4Oid = 700
export const float8Oid = 701
export const unknownOid = 705
export const bpcharOid = 1042
export const varcharOid = 1043
export const dateOid = 1082
export const timeOid = 1083
export const timestampOid = 1114
export const timestamptzOid = 1184
export const intervalOid = 1186
export const timetzOid = 1266
export const numericOid = 1700
export const regclassOid = 2205
export const refcursorOid = 1790
export const recordOid = 2249
export const anyOid = 2276
export const anyarrayOid = 2277
export const voidOid = 2278
export const triggerOid = 2279
export const eventTriggerOid = 3838
export const anyelementOid = 2283
export const recordArrayOid = 2287
export const anynonarrayOid = 2776
export const uuidOid = 2950
export const anyenumOid = 3500
export const anyrangeOid = 3831
export const jsonbOid = 3802
export const jsonpathOid = 4072
export const moneyOid = 790
export const regconfigOid = 3734
export const regdictionaryOid = 3769
export const tsvectorOid = 3614
export const anymultirangeOid = 4537
export const anycompatiblemultirangeOid = 4538
export const anycompatibleOid = 5077
export const anycompatiblearrayOid = 5078
export const anycompatiblenonarrayOid = 5079
export const anycompatiblerangeOid = 5080
export const textArrayOid = 1009
export const pointOid = 600
export const boxOid = 603
export const geometryOid = 14_001
export const geographyOid = 14_002
export const citextOid = 15_301
export const vectorOid = 15_501
export const halfvecOid = 15_599
export const hstoreOid = 15_831

/** From here to the users' are objects of extensions; see catalog/extensions.ts. */
export const firstExtensionOid = 15_100
/** Smaller ids are the system's own objects and those of extensions. */
export const firstUserOid = 16_384

/** The postgis extension has a range of its own. */
export const firstPostgisOid = 14_000

export function isPostgisOid(oid: number): boolean {
  return oid >= firstPostgisOid && oid < 14_400
}

/** Whether an object exists in every database: it belongs neither to an extension nor to a user. */
export function isCoreOid(oid: number): boolean {
  return oid < firstExtensionOid && !isPostgisOid(oid)
}

export function isHalfvecObject(oid: number): boolean {
  return oid >= halfvecOid && oid < 15_700
}

/** Whether a function comes from PostgreSQL 16 to 18. */
export function isLaterFunction(oid: number): boolean {
  return (oid >= 6210 && oid <= 6216) || (oid >= 6275 && oid < 7000)
}
