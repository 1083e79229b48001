"""Plain files and their locks. The storage also covers SQLite, whose databases are files."""
