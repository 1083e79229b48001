"""The backend for plain files and their locks."""
