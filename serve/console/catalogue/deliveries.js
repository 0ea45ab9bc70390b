// Texts of the table of deliveries, of their setup, and of the decisions about stopped tenants.

export default {
  'Stopped': 'Arrêté',
  'Not fetched': 'Non récupérée',
  'No delivery yet': 'Pas encore de livraison',
  'Delivery is ready': 'Livraison prête',
  'Holds the newest': 'Détient la dernière',
  'Incomplete': 'Incomplète',
  'Delivery has lost data': 'Données perdues dans une livraison',
  'Deliveries stopped': 'Livraisons arrêtées',
  '{n} tenant is stopped.|{n} tenants are stopped.': '{n} client est arrêté.|{n} clients sont arrêtés.',
  'The delivery to {n} tenant failed.|The deliveries to {n} tenants failed.':
    'La livraison à {n} client a échoué.|Les livraisons à {n} clients ont échoué.',
  'The delivery to {n} tenant is overdue.|The deliveries to {n} tenants are overdue.':
    'La livraison à {n} client est en retard.|Les livraisons à {n} clients sont en retard.',
  'Deliveries fail.': 'Les livraisons échouent.',
  'The deliveries to {name} are stopped.': 'Les livraisons à {name} sont arrêtées.',
  'The delivery to {name} failed.': 'La livraison à {name} a échoué.',
  'The delivery to {name} is overdue.': 'La livraison à {name} est en retard.',
  'No plan delivers yet.': 'Aucun plan ne livre encore.',
  '{n} tenant has no delivery yet.|{n} tenants have no delivery yet.':
    '{n} client n’a pas encore de livraison.|{n} clients n’ont pas encore de livraison.',
  '{n} has not fetched its newest delivery.|{n} have not fetched their newest delivery.':
    '{n} n’a pas récupéré sa dernière livraison.|{n} n’ont pas récupéré leur dernière livraison.',
  'A delivery is running.': 'Une livraison est en cours.',
  'No tenant matches.': 'Aucun client ne correspond.',
  'A request needs a confirmation': 'Une demande attend une confirmation',
  'Last 30 periods': '30 dernières périodes',
  'Last delivery': 'Dernière livraison',
  'Name or id': 'Nom ou identifiant',
  'All states': 'Tous les états',
  'Order': 'Ordre',
  'Worst first': 'Les plus graves d’abord',
  'By name': 'Par nom',
  'Retry': 'Relancer',
  'Retry {name}': 'Relancer {name}',
  'Deliver': 'Livrer',
  'Deliver to {name}': 'Livrer à {name}',
  'Failing deliveries': 'Livraisons en échec',
  'Show the deliveries': 'Voir les livraisons',

  // First delivery
  'Set up deliveries': 'Configurer les livraisons',
  'First delivery': 'Première livraison',
  'To do': 'À faire',
  'Name the database, and the column with the ids of its tenants.': 'Indiquez la base, et la colonne des identifiants de ses clients.',
  'Add the tenants.': 'Ajoutez les clients.',
  'Invite each tenant. It makes its own key, in the portal or on its node.':
    'Invitez chaque client. Il crée sa propre clé, dans le portail ou sur son nœud.',
  'Make the first delivery, or wait for the schedule.': 'Lancez la première livraison, ou attendez l’heure prévue.',
  'Deliver to all now': 'Livrer à tous maintenant',
  'Add all tenants of the database…': 'Ajouter tous les clients de la base…',
  'Add all tenants': 'Ajouter tous les clients',
  'Reading the database…': 'Lecture de la base…',
  '{n} tenant remains.|{n} tenants remain.': 'Il reste {n} client.|Il reste {n} clients.',
  'cannot add {n} tenant|cannot add {n} tenants': 'impossible d’ajouter {n} client|impossible d’ajouter {n} clients',
  'The tenants are added.': 'Les clients sont ajoutés.',
  'Names': 'Noms',
  'As in the database': 'Comme dans la base',
  'From the ids': 'D’après les identifiants',
  'Metrics show the names, so they should not name persons.': 'Les métriques affichent ces noms. Évitez les noms de personnes.',
  'The database has {n} new tenant.|The database has {n} new tenants.': 'La base a {n} nouveau client.|La base a {n} nouveaux clients.',
  '{n} is already on this server.|{n} are already on this server.': '{n} est déjà sur ce serveur.|{n} sont déjà sur ce serveur.',
  'New tenants': 'Nouveaux clients',
  'The table shows the first {n}.': 'Le tableau montre les {n} premiers.',

  // Decisions
  'Decide…': 'Décider…',
  'Decide about {name}': 'Décider pour {name}',
  'The tenant leaves with the last delivery that exists. The server waits for its receipt, and signs a statement.':
    'Le client part avec la dernière livraison existante. Le serveur attend son reçu et signe une attestation.',
  'Sign the statement without a receipt': 'Signer l’attestation sans reçu',
  'If the customer is gone, let the tenant leave. Otherwise, say which row is its own.':
    'Si ce client n’existe plus, enregistrez son départ. Sinon, indiquez quelle ligne est la sienne.',
  'The server forgets the tenant, its tokens and its deliveries. If its disk is only unmounted, mount it instead.':
    'Le serveur oublie le client, ses jetons et ses livraisons. Si son disque est seulement démonté, remontez-le plutôt.',
  'Row of the tenant': 'Ligne du client',
  'Its earlier row, which has a new id': 'Son ancienne ligne, qui a un nouvel identifiant',
  'The same for all tenants with a new id': 'De même pour tous ceux qui ont un nouvel identifiant',
  'The row that has its id now': 'La ligne qui a maintenant son identifiant',
  'The row with another id': 'La ligne d’un autre identifiant',
  'Show the row': 'Voir la ligne',
  'Resume deliveries': 'Reprendre les livraisons',
  'Each tenant gets all data of its row. Check that the row is not that of another customer.':
    'Chaque client reçoit toutes les données de sa ligne. Vérifiez que ce n’est pas celle d’un autre client.',
  'Name in the database': 'Nom dans la base',
  'Confirm restore…': 'Confirmer la restauration…',
  'Confirm restore': 'Confirmer la restauration',
  'A backup can bring back a key that was revoked. These subscribers and keys will read all later deliveries.':
    'Une sauvegarde peut rétablir une clé révoquée. Ces abonnés et ces clés liront toutes les livraisons suivantes.',
  'Do not wait. A node that has a longer log will then accuse this server, and refuse its deliveries.':
    'Ne pas attendre. Un nœud dont le journal est plus long accusera alors ce serveur, et refusera ses livraisons.',
  'The restore is confirmed.': 'La restauration est confirmée.',
  'Its deliveries wait for: {what}': 'Ses livraisons attendent : {what}',
  'These stay revoked: {names}': 'Restent révoqués : {names}',
};
