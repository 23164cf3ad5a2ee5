/** The settings that each live query of a session has for itself, by lower-case name. The others belong to the session. */

const builtIn = /^(role|search_path|timezone|datestyle|intervalstyle|row_security|default_text_search_config)$/

/** Whether the application has defined it, as `app.user_id`. No plan depends on such a setting. */
export function isCustomSetting(name: string): boolean {
  return name.includes('.') && !/^(lattice|hnsw|ivfflat|plpgsql|pg_\w+)\./.test(name)
}

export function isIdentitySetting(name: string): boolean {
  return builtIn.test(name) || isCustomSetting(name)
}
