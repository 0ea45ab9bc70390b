"""A django-tenants project, with one schema for each school."""
