"""A Wagtail site with allauth, django-organizations and the tokens of Django REST framework."""
