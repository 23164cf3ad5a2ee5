/**
 * The part of the grammar that the binder and the commands understand. check-syntax.ts rejects the rest. To support a new
 * clause, read its field, list it here, and use it in test/sql/grammar-coverage.sql.
 */

/** The fields that are read, by node type. A colon gives the type of an enum, or of a node that has no wrapper naming it. */
export const readFields: Readonly<Record<string, string>> = {
  ATAlterConstraint:
    'conname deferrable initdeferred is_enforced noinherit alterDeferrability alterEnforceability alterInheritability',
  A_ArrayExpr: 'elements',
  A_Const: 'ival:Integer fval:Float boolval:Boolean sval:String bsval:BitString isnull',
  A_Expr: 'kind:A_Expr_Kind name lexpr rexpr',
  A_Indices: 'is_slice lidx uidx',
  A_Indirection: 'arg indirection',
  A_Star: '',
  AccessPriv: 'priv_name cols',
  Alias: 'aliasname colnames',
  AlterDatabaseSetStmt: 'dbname setstmt:VariableSetStmt',
  AlterDatabaseStmt: 'dbname options',
  AlterDefaultPrivilegesStmt: 'options action:GrantStmt',
  AlterDomainStmt: 'subtype typeName name def missing_ok',
  AlterEnumStmt: 'typeName oldVal newVal newValNeighbor newValIsAfter skipIfNewValExists',
  AlterExtensionStmt: 'extname options',
  AlterFunctionStmt: 'objtype:ObjectType func:ObjectWithArgs actions',
  AlterObjectSchemaStmt: 'objectType:ObjectType relation:RangeVar object newschema missing_ok',
  AlterOwnerStmt: 'objectType:ObjectType object newowner:RoleSpec',
  AlterPolicyStmt: 'policy_name table:RangeVar roles qual with_check',
  AlterPublicationStmt: 'pubname options pubobjects action:AlterPublicationAction',
  AlterRoleSetStmt: 'role:RoleSpec database setstmt:VariableSetStmt',
  AlterRoleStmt: 'role:RoleSpec options action',
  AlterSeqStmt: 'sequence:RangeVar options missing_ok',
  AlterStatsStmt: 'defnames stxstattarget missing_ok',
  AlterSubscriptionStmt: 'kind:AlterSubscriptionType subname conninfo publication options',
  AlterSystemStmt: 'setstmt:VariableSetStmt',
  AlterTSConfigurationStmt: 'cfgname tokentype dicts override replace missing_ok',
  AlterTSDictionaryStmt: 'dictname options',
  AlterTableCmd: 'subtype:AlterTableType name num newowner:RoleSpec def behavior:DropBehavior missing_ok',
  AlterTableStmt: 'relation:RangeVar cmds objtype:ObjectType missing_ok',
  BitString: 'bsval',
  BoolExpr: 'boolop:BoolExprType args',
  Boolean: 'boolval',
  BooleanTest: 'arg booltesttype:BoolTestType',
  CTECycleClause: 'cycle_col_list cycle_mark_column cycle_mark_value cycle_mark_default cycle_path_column',
  CTESearchClause: 'search_col_list search_breadth_first search_seq_column',
  CallStmt: 'funccall:FuncCall',
  CaseExpr: 'arg args defresult',
  CaseWhen: 'expr result',
  CheckPointStmt: '',
  ClosePortalStmt: 'portalname',
  CoalesceExpr: 'args',
  CollateClause: 'arg collname',
  ColumnDef: 'colname typeName:TypeName is_not_null raw_default collClause:CollateClause constraints',
  ColumnRef: 'fields',
  CommentStmt: 'objtype:ObjectType object comment',
  CommonTableExpr: `
    ctename aliascolnames ctematerialized:CTEMaterialize ctequery search_clause:CTESearchClause
    cycle_clause:CTECycleClause`,
  CompositeTypeStmt: 'typevar:RangeVar coldeflist',
  Constraint: `
    contype:ConstrType conname deferrable initdeferred is_enforced skip_validation is_no_inherit raw_expr
    generated_when generated_kind nulls_not_distinct keys including exclusions options indexname
    access_method where_clause pktable:RangeVar fk_attrs pk_attrs fk_matchtype fk_upd_action fk_del_action
    fk_del_set_cols
    without_overlaps fk_with_period pk_with_period`,
  ConstraintsSetStmt: 'constraints deferred',
  CopyStmt: 'relation:RangeVar query attlist is_from is_program filename options whereClause',
  CreateCastStmt: 'sourcetype:TypeName targettype:TypeName func:ObjectWithArgs context:CoercionContext inout',
  CreateDomainStmt: 'domainname typeName:TypeName collClause:CollateClause constraints',
  CreateEnumStmt: 'typeName vals',
  CreateExtensionStmt: 'extname if_not_exists options',
  CreateFunctionStmt: 'is_procedure replace funcname parameters returnType:TypeName options sql_body',
  CreatePLangStmt: 'replace plname',
  CreatePolicyStmt: 'policy_name table:RangeVar cmd_name permissive roles qual with_check',
  CreatePublicationStmt: 'pubname options pubobjects for_all_tables',
  CreateRangeStmt: 'typeName params',
  CreateRoleStmt: 'stmt_type:RoleStmtType role options',
  CreateSchemaStmt: 'schemaname authrole:RoleSpec schemaElts if_not_exists',
  CreateSeqStmt: 'sequence:RangeVar options if_not_exists',
  CreateStatsStmt: 'defnames stat_types exprs relations if_not_exists',
  CreateStmt: `
    relation:RangeVar tableElts inhRelations partbound:PartitionBoundSpec partspec:PartitionSpec
    ofTypename:TypeName options oncommit:OnCommitAction if_not_exists`,
  CreateSubscriptionStmt: 'subname conninfo publication options',
  CreateTableAsStmt: 'query into:IntoClause objtype:ObjectType is_select_into if_not_exists',
  CreateTrigStmt: `
    replace isconstraint trigname relation:RangeVar funcname args row timing events columns whenClause
    transitionRels deferrable initdeferred constrrel:RangeVar`,
  CreatedbStmt: 'dbname options',
  CurrentOfExpr: 'cursor_name',
  DeallocateStmt: 'name',
  DeclareCursorStmt: 'portalname options query',
  DefElem: 'defnamespace defname arg',
  DefineStmt: 'kind:ObjectType defnames args definition if_not_exists replace',
  DeleteStmt: 'relation:RangeVar usingClause whereClause returningClause:ReturningClause withClause:WithClause',
  DiscardStmt: 'target:DiscardMode',
  DoStmt: 'args',
  DropOwnedStmt: 'roles behavior:DropBehavior',
  DropRoleStmt: 'roles missing_ok',
  DropStmt: 'objects removeType:ObjectType behavior:DropBehavior missing_ok concurrent',
  DropSubscriptionStmt: 'subname missing_ok',
  DropdbStmt: 'dbname missing_ok options',
  ExecuteStmt: 'name params',
  ExplainStmt: 'query options',
  FetchStmt: 'direction:FetchDirection howMany portalname ismove',
  Float: 'fval',
  FuncCall: `
    funcname args agg_order agg_filter over:WindowDef agg_within_group agg_star agg_distinct func_variadic
    funcformat:CoercionForm`,
  FunctionParameter: 'name argType:TypeName mode:FunctionParameterMode defexpr',
  GrantRoleStmt: 'granted_roles grantee_roles is_grant opt grantor:RoleSpec behavior:DropBehavior',
  GrantStmt: `
    is_grant targtype:GrantTargetType objtype:ObjectType objects privileges grantees grant_option
    grantor:RoleSpec behavior:DropBehavior`,
  GroupingFunc: 'args',
  GroupingSet: 'kind:GroupingSetKind content',
  IndexElem: 'name expr collation opclass opclassopts ordering:SortByDir nulls_ordering:SortByNulls',
  IndexStmt: `
    idxname relation:RangeVar accessMethod indexParams indexIncludingParams options whereClause unique
    nulls_not_distinct concurrent if_not_exists`,
  InferClause: 'indexElems whereClause conname',
  InsertStmt: `
    relation:RangeVar cols selectStmt onConflictClause:OnConflictClause returningClause:ReturningClause
    withClause:WithClause override:OverridingKind`,
  Integer: 'ival',
  IntoClause: 'rel:RangeVar colNames options onCommit:OnCommitAction skipData',
  JoinExpr: 'jointype:JoinType isNatural larg rarg usingClause join_using_alias:Alias quals alias:Alias',
  JsonAggConstructor: 'output:JsonOutput agg_filter agg_order over:WindowDef',
  JsonArgument: 'val:JsonValueExpr name',
  JsonArrayAgg: 'constructor:JsonAggConstructor arg:JsonValueExpr absent_on_null',
  JsonArrayConstructor: 'exprs output:JsonOutput absent_on_null',
  JsonArrayQueryConstructor: 'query output:JsonOutput format:JsonFormat',
  JsonBehavior: 'btype:JsonBehaviorType expr',
  JsonFormat: 'format_type:JsonFormatType encoding:JsonEncoding',
  JsonFuncExpr: `
    op:JsonExprOp context_item:JsonValueExpr pathspec passing output:JsonOutput on_empty:JsonBehavior
    on_error:JsonBehavior wrapper:JsonWrapper quotes:JsonQuotes`,
  JsonIsPredicate: 'expr item_type:JsonValueType unique_keys',
  JsonKeyValue: 'key value:JsonValueExpr',
  JsonObjectAgg: 'constructor:JsonAggConstructor arg:JsonKeyValue absent_on_null unique',
  JsonObjectConstructor: 'exprs output:JsonOutput absent_on_null unique',
  JsonOutput: 'typeName:TypeName returning:JsonReturning',
  JsonParseExpr: 'expr:JsonValueExpr unique_keys',
  JsonReturning: 'format:JsonFormat',
  JsonScalarExpr: 'expr',
  JsonSerializeExpr: 'expr:JsonValueExpr output:JsonOutput',
  JsonTable: 'context_item:JsonValueExpr pathspec:JsonTablePathSpec passing columns on_error:JsonBehavior alias:Alias',
  JsonTableColumn: `
    coltype:JsonTableColumnType name typeName:TypeName pathspec:JsonTablePathSpec format:JsonFormat
    wrapper:JsonWrapper quotes:JsonQuotes columns on_empty:JsonBehavior on_error:JsonBehavior`,
  JsonTablePathSpec: 'string name',
  JsonValueExpr: 'raw_expr format:JsonFormat',
  List: 'items',
  ListenStmt: 'conditionname',
  LockStmt: 'relations mode nowait',
  LockingClause: 'lockedRels strength:LockClauseStrength waitPolicy:LockWaitPolicy',
  MergeStmt:
    'relation:RangeVar sourceRelation joinCondition mergeWhenClauses returningClause:ReturningClause withClause:WithClause',
  MergeSupportFunc: '',
  MergeWhenClause: 'matchKind:MergeMatchKind commandType:CmdType override:OverridingKind condition targetList values',
  MinMaxExpr: 'op:MinMaxOp args',
  MultiAssignRef: 'source colno ncolumns',
  NamedArgExpr: 'arg name',
  NotifyStmt: 'conditionname payload',
  NullTest: 'arg nulltesttype:NullTestType',
  ObjectWithArgs: 'objname objargs args_unspecified',
  OnConflictClause: 'action:OnConflictAction infer:InferClause targetList whereClause',
  ParamRef: 'number',
  PartitionBoundSpec: 'strategy is_default modulus remainder listdatums lowerdatums upperdatums',
  PartitionCmd: 'name:RangeVar bound:PartitionBoundSpec concurrent',
  PartitionElem: 'name expr collation opclass',
  PartitionSpec: 'strategy:PartitionStrategy partParams',
  PrepareStmt: 'name argtypes query',
  PublicationObjSpec: 'name pubtable:PublicationTable',
  PublicationTable: 'relation:RangeVar whereClause columns',
  RangeFunction: 'ordinality functions alias:Alias coldeflist',
  RangeSubselect: 'lateral subquery alias:Alias',
  RangeTableSample: 'relation method args repeatable',
  RangeVar: 'catalogname schemaname relname inh relpersistence alias:Alias',
  ReassignOwnedStmt: 'roles newrole:RoleSpec',
  RefreshMatViewStmt: 'skipData relation:RangeVar',
  ReindexStmt: 'kind:ReindexObjectType relation:RangeVar name params',
  RenameStmt: `
    renameType:ObjectType relationType:ObjectType relation:RangeVar object subname newname
    behavior:DropBehavior missing_ok`,
  ReplicaIdentityStmt: 'identity_type name',
  ResTarget: 'name indirection val',
  ReturnStmt: 'returnval',
  ReturningClause: 'options exprs',
  ReturningOption: 'option:ReturningOptionKind value',
  RoleSpec: 'roletype:RoleSpecType rolename',
  RowExpr: 'args row_format:CoercionForm',
  RuleStmt: 'relation:RangeVar rulename whereClause event:CmdType instead actions replace',
  SQLValueFunction: 'op:SQLValueFunctionOp typmod',
  SelectStmt: `
    distinctClause intoClause:IntoClause targetList fromClause whereClause groupClause groupDistinct
    havingClause windowClause valuesLists sortClause limitOffset limitCount limitOption:LimitOption
    lockingClause withClause:WithClause op:SetOperation all larg:SelectStmt rarg:SelectStmt`,
  SetToDefault: '',
  SortBy: 'node sortby_dir:SortByDir sortby_nulls:SortByNulls useOp',
  StatsElem: 'name expr',
  String: 'sval',
  SubLink: 'subLinkType:SubLinkType testexpr operName subselect',
  TableLikeClause: 'relation:RangeVar options',
  TransactionStmt: 'kind:TransactionStmtKind options savepoint_name chain',
  TriggerTransition: 'name isNew isTable',
  TruncateStmt: 'relations restart_seqs behavior:DropBehavior',
  TypeCast: 'arg typeName:TypeName',
  TypeName: 'names typeOid setof pct_type typmods typemod arrayBounds',
  UnlistenStmt: 'conditionname',
  UpdateStmt:
    'relation:RangeVar targetList whereClause fromClause returningClause:ReturningClause withClause:WithClause',
  VacuumRelation: 'relation:RangeVar',
  VacuumStmt: 'options rels is_vacuumcmd',
  VariableSetStmt: 'kind:VariableSetKind name args is_local',
  VariableShowStmt: 'name',
  ViewStmt: 'view:RangeVar aliases query replace options withCheckOption:ViewCheckOption',
  WindowDef: 'name refname partitionClause orderClause frameOptions startOffset endOffset',
  WithClause: 'ctes recursive',
}

/** Fields that are safe to ignore, besides `location` and those that end in `_location`. */
export const ignoredFields: readonly { readonly reason: string; readonly fields: string }[] = [
  {
    reason: 'A position in the text, or a hint for query fingerprints.',
    fields: `
    A_Expr.rexpr_list_start A_Expr.rexpr_list_end A_ArrayExpr.list_start A_ArrayExpr.list_end
    VariableSetStmt.jumble_args`,
  },
  {
    reason: 'The grammar gives it one value in supported statements.',
    fields:
      'NamedArgExpr.argnumber ColumnDef.is_local DefElem.defaction MergeSupportFunc.msftype JsonIsPredicate.format JsonArrayQueryConstructor.absent_on_null',
  },
  {
    reason: 'It follows from fields that are read.',
    fields: `
    Constraint.initially_valid ObjectWithArgs.objfuncargs DefineStmt.oldstyle DeallocateStmt.isall
    PublicationObjSpec.pubobjtype RangeFunction.is_rowsfrom AlterTSConfigurationStmt.kind`,
  },
  { reason: 'A function in FROM is always lateral.', fields: 'RangeFunction.lateral JsonTable.lateral' },

  {
    reason: 'Physical storage changes no result, and dumps name it.',
    fields: `
    CreateStmt.tablespacename CreateStmt.accessMethod IntoClause.tableSpaceName IntoClause.accessMethod
    IndexStmt.tableSpace Constraint.indexspace ColumnDef.compression ColumnDef.storage_name`,
  },
  {
    reason: 'Nothing depends on a domain constraint or a subscription, so CASCADE equals RESTRICT.',
    fields: 'AlterDomainStmt.behavior DropSubscriptionStmt.behavior',
  },
  {
    reason: 'Only plpgsql is accepted, which is built in.',
    fields: 'CreatePLangStmt.plhandler CreatePLangStmt.plinline CreatePLangStmt.plvalidator CreatePLangStmt.pltrusted',
  },
  { reason: 'Only a foreign table reads the OPTIONS of a column.', fields: 'ColumnDef.fdwoptions' },
  { reason: 'ANALYZE samples all columns.', fields: 'VacuumRelation.va_cols' },
  { reason: 'Both kinds of refresh give the same rows.', fields: 'RefreshMatViewStmt.concurrent' },
]

/** The known values of each enum. A command rejects the object types that it does not handle. */
export const enumValues: Readonly<Record<string, string>> = {
  A_Expr_Kind: `
    AEXPR_OP AEXPR_OP_ANY AEXPR_OP_ALL AEXPR_DISTINCT AEXPR_NOT_DISTINCT AEXPR_NULLIF AEXPR_IN AEXPR_LIKE
    AEXPR_ILIKE AEXPR_SIMILAR AEXPR_BETWEEN AEXPR_NOT_BETWEEN AEXPR_BETWEEN_SYM AEXPR_NOT_BETWEEN_SYM`,
  AlterPublicationAction: 'AP_AddObjects AP_DropObjects AP_SetObjects',
  AlterSubscriptionType: `
    ALTER_SUBSCRIPTION_OPTIONS ALTER_SUBSCRIPTION_CONNECTION ALTER_SUBSCRIPTION_SET_PUBLICATION
    ALTER_SUBSCRIPTION_ADD_PUBLICATION ALTER_SUBSCRIPTION_DROP_PUBLICATION ALTER_SUBSCRIPTION_REFRESH
    ALTER_SUBSCRIPTION_ENABLED`,
  AlterTableType: `
    AT_AddColumn AT_ColumnDefault AT_DropNotNull AT_SetNotNull AT_DropExpression AT_SetStatistics
    AT_SetOptions AT_ResetOptions AT_SetStorage AT_SetCompression AT_DropColumn AT_AddConstraint
    AT_AlterConstraint AT_ValidateConstraint AT_AddIndexConstraint AT_DropConstraint AT_AlterColumnType
    AT_ChangeOwner AT_ClusterOn AT_DropCluster AT_SetLogged AT_SetUnLogged AT_DropOids AT_SetRelOptions
    AT_ResetRelOptions AT_EnableTrig AT_EnableAlwaysTrig AT_EnableReplicaTrig AT_DisableTrig AT_EnableTrigAll
    AT_DisableTrigAll AT_EnableTrigUser AT_DisableTrigUser AT_EnableRule AT_EnableAlwaysRule
    AT_EnableReplicaRule AT_DisableRule AT_AddInherit AT_DropInherit AT_AddOf AT_DropOf AT_ReplicaIdentity
    AT_EnableRowSecurity AT_DisableRowSecurity AT_ForceRowSecurity AT_NoForceRowSecurity AT_AttachPartition
    AT_DetachPartition AT_DetachPartitionFinalize AT_AddIdentity AT_SetIdentity AT_DropIdentity AT_SetExpression`,
  BoolExprType: 'AND_EXPR OR_EXPR NOT_EXPR',
  BoolTestType: 'IS_TRUE IS_NOT_TRUE IS_FALSE IS_NOT_FALSE IS_UNKNOWN IS_NOT_UNKNOWN',
  CTEMaterialize: 'CTEMaterializeDefault CTEMaterializeAlways CTEMaterializeNever',
  CmdType: 'CMD_SELECT CMD_UPDATE CMD_INSERT CMD_DELETE CMD_NOTHING',
  CoercionContext: 'COERCION_IMPLICIT COERCION_ASSIGNMENT COERCION_EXPLICIT',
  CoercionForm: 'COERCE_EXPLICIT_CALL COERCE_IMPLICIT_CAST COERCE_SQL_SYNTAX',
  ConstrType: `
    CONSTR_NULL CONSTR_NOTNULL CONSTR_DEFAULT CONSTR_IDENTITY CONSTR_GENERATED CONSTR_CHECK CONSTR_PRIMARY
    CONSTR_UNIQUE CONSTR_EXCLUSION CONSTR_FOREIGN CONSTR_ATTR_DEFERRABLE CONSTR_ATTR_NOT_DEFERRABLE
    CONSTR_ATTR_DEFERRED CONSTR_ATTR_IMMEDIATE CONSTR_ATTR_ENFORCED CONSTR_ATTR_NOT_ENFORCED`,
  DiscardMode: 'DISCARD_ALL DISCARD_PLANS DISCARD_SEQUENCES DISCARD_TEMP',
  DropBehavior: 'DROP_RESTRICT DROP_CASCADE',
  FetchDirection: 'FETCH_FORWARD FETCH_BACKWARD FETCH_ABSOLUTE FETCH_RELATIVE',
  FunctionParameterMode:
    'FUNC_PARAM_IN FUNC_PARAM_OUT FUNC_PARAM_INOUT FUNC_PARAM_VARIADIC FUNC_PARAM_TABLE FUNC_PARAM_DEFAULT',
  GrantTargetType: 'ACL_TARGET_OBJECT ACL_TARGET_ALL_IN_SCHEMA ACL_TARGET_DEFAULTS',
  GroupingSetKind: 'GROUPING_SET_EMPTY GROUPING_SET_ROLLUP GROUPING_SET_CUBE GROUPING_SET_SETS',
  JoinType: 'JOIN_INNER JOIN_LEFT JOIN_FULL JOIN_RIGHT',
  JsonBehaviorType: `
    JSON_BEHAVIOR_NULL JSON_BEHAVIOR_ERROR JSON_BEHAVIOR_TRUE JSON_BEHAVIOR_FALSE JSON_BEHAVIOR_UNKNOWN
    JSON_BEHAVIOR_EMPTY_ARRAY JSON_BEHAVIOR_EMPTY_OBJECT JSON_BEHAVIOR_DEFAULT`,
  JsonEncoding: 'JS_ENC_DEFAULT JS_ENC_UTF8 JS_ENC_UTF16 JS_ENC_UTF32',
  JsonExprOp: 'JSON_EXISTS_OP JSON_QUERY_OP JSON_VALUE_OP',
  JsonFormatType: 'JS_FORMAT_DEFAULT JS_FORMAT_JSON',
  JsonQuotes: 'JS_QUOTES_UNSPEC JS_QUOTES_KEEP JS_QUOTES_OMIT',
  JsonTableColumnType: 'JTC_FOR_ORDINALITY JTC_REGULAR JTC_EXISTS JTC_FORMATTED JTC_NESTED',
  JsonValueType: 'JS_TYPE_ANY JS_TYPE_OBJECT JS_TYPE_ARRAY JS_TYPE_SCALAR',
  JsonWrapper: 'JSW_UNSPEC JSW_NONE JSW_CONDITIONAL JSW_UNCONDITIONAL',
  LimitOption: 'LIMIT_OPTION_DEFAULT LIMIT_OPTION_COUNT LIMIT_OPTION_WITH_TIES',
  LockClauseStrength: 'LCS_FORKEYSHARE LCS_FORSHARE LCS_FORNOKEYUPDATE LCS_FORUPDATE',
  LockWaitPolicy: 'LockWaitBlock LockWaitSkip LockWaitError',
  MergeMatchKind: 'MERGE_WHEN_MATCHED MERGE_WHEN_NOT_MATCHED_BY_TARGET MERGE_WHEN_NOT_MATCHED_BY_SOURCE',
  MinMaxOp: 'IS_GREATEST IS_LEAST',
  NullTestType: 'IS_NULL IS_NOT_NULL',
  ObjectType: `
    OBJECT_ACCESS_METHOD OBJECT_AGGREGATE OBJECT_AMOP OBJECT_AMPROC OBJECT_ATTRIBUTE OBJECT_CAST
    OBJECT_COLUMN OBJECT_COLLATION OBJECT_CONVERSION OBJECT_DATABASE OBJECT_DEFAULT OBJECT_DEFACL
    OBJECT_DOMAIN OBJECT_DOMCONSTRAINT OBJECT_EVENT_TRIGGER OBJECT_EXTENSION OBJECT_FDW OBJECT_FOREIGN_SERVER
    OBJECT_FOREIGN_TABLE OBJECT_FUNCTION OBJECT_INDEX OBJECT_LANGUAGE OBJECT_LARGEOBJECT OBJECT_MATVIEW
    OBJECT_OPCLASS OBJECT_OPERATOR OBJECT_OPFAMILY OBJECT_PARAMETER_ACL OBJECT_POLICY OBJECT_PROCEDURE
    OBJECT_PUBLICATION OBJECT_PUBLICATION_NAMESPACE OBJECT_PUBLICATION_REL OBJECT_ROLE OBJECT_ROUTINE
    OBJECT_RULE OBJECT_SCHEMA OBJECT_SEQUENCE OBJECT_SUBSCRIPTION OBJECT_STATISTIC_EXT OBJECT_TABCONSTRAINT
    OBJECT_TABLE OBJECT_TABLESPACE OBJECT_TRANSFORM OBJECT_TRIGGER OBJECT_TSCONFIGURATION OBJECT_TSDICTIONARY
    OBJECT_TSPARSER OBJECT_TSTEMPLATE OBJECT_TYPE OBJECT_USER_MAPPING OBJECT_VIEW`,
  OnCommitAction: 'ONCOMMIT_NOOP ONCOMMIT_PRESERVE_ROWS ONCOMMIT_DELETE_ROWS ONCOMMIT_DROP',
  OnConflictAction: 'ONCONFLICT_NOTHING ONCONFLICT_UPDATE',
  OverridingKind: 'OVERRIDING_NOT_SET OVERRIDING_USER_VALUE OVERRIDING_SYSTEM_VALUE',
  PartitionStrategy: 'PARTITION_STRATEGY_LIST PARTITION_STRATEGY_RANGE PARTITION_STRATEGY_HASH',
  ReindexObjectType: `
    REINDEX_OBJECT_INDEX REINDEX_OBJECT_TABLE REINDEX_OBJECT_SCHEMA REINDEX_OBJECT_SYSTEM
    REINDEX_OBJECT_DATABASE`,
  ReturningOptionKind: 'RETURNING_OPTION_OLD RETURNING_OPTION_NEW',
  RoleSpecType: 'ROLESPEC_CSTRING ROLESPEC_CURRENT_ROLE ROLESPEC_CURRENT_USER ROLESPEC_SESSION_USER ROLESPEC_PUBLIC',
  RoleStmtType: 'ROLESTMT_ROLE ROLESTMT_USER ROLESTMT_GROUP',
  SQLValueFunctionOp: `
    SVFOP_CURRENT_DATE SVFOP_CURRENT_TIME SVFOP_CURRENT_TIME_N SVFOP_CURRENT_TIMESTAMP
    SVFOP_CURRENT_TIMESTAMP_N SVFOP_LOCALTIME SVFOP_LOCALTIME_N SVFOP_LOCALTIMESTAMP SVFOP_LOCALTIMESTAMP_N
    SVFOP_CURRENT_ROLE SVFOP_CURRENT_USER SVFOP_USER SVFOP_SESSION_USER SVFOP_CURRENT_CATALOG
    SVFOP_CURRENT_SCHEMA`,
  SetOperation: 'SETOP_NONE SETOP_UNION SETOP_INTERSECT SETOP_EXCEPT',
  SortByDir: 'SORTBY_DEFAULT SORTBY_ASC SORTBY_DESC SORTBY_USING',
  SortByNulls: 'SORTBY_NULLS_DEFAULT SORTBY_NULLS_FIRST SORTBY_NULLS_LAST',
  SubLinkType: 'EXISTS_SUBLINK ALL_SUBLINK ANY_SUBLINK ROWCOMPARE_SUBLINK EXPR_SUBLINK ARRAY_SUBLINK',
  TransactionStmtKind: `
    TRANS_STMT_BEGIN TRANS_STMT_START TRANS_STMT_COMMIT TRANS_STMT_ROLLBACK TRANS_STMT_SAVEPOINT
    TRANS_STMT_RELEASE TRANS_STMT_ROLLBACK_TO`,
  VariableSetKind: 'VAR_SET_VALUE VAR_SET_DEFAULT VAR_SET_CURRENT VAR_SET_MULTI VAR_RESET VAR_RESET_ALL',
  ViewCheckOption: 'NO_CHECK_OPTION LOCAL_CHECK_OPTION CASCADED_CHECK_OPTION',
}
