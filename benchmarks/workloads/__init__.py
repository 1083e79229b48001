"""The code that is timed. A measuring process imports one of these modules, and only the tool that it measures."""
