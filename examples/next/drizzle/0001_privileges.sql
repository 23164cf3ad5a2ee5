GRANT SELECT, INSERT, UPDATE ON "list", "todo" TO "member";
